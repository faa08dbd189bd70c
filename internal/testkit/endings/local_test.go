//go:build integration

package endings

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: a run is right although its local steps take time. The laws of package runs cover crashes and stops.

var (
	item   = holdfast.NewSignal[int](order, "item")
	amount = holdfast.NewQuery[void, int](order, "amount")
)

// step makes a Step that takes some time, and then has an effect unless that is empty.
func (s *site) step(ctx holdfast.Performer, effect string, takes time.Duration, opts ...holdfast.ActivityOption) error {
	return errorOf(holdfast.Step(ctx, "work", func(context.Context) (void, error) {
		time.Sleep(takes)
		if effect != "" {
			s.effect(effect)
		}
		return void{}, nil
	}, opts...))
}

// steps makes numbered steps of a second each, until one fails.
func (s *site) steps(ctx flow, count int, opts ...holdfast.ActivityOption) (err error) {
	for n := 1; n <= count && err == nil; n++ {
		err = s.step(ctx, fmt.Sprint(n), time.Second, opts...)
	}
	return err
}

func (s *site) wantLogged(text string, times int) {
	s.Helper()
	if got := strings.Count(s.log.String(), text); got != times {
		s.Errorf("the log has %q %d times, want %d:\n%s", text, got, times, s.log.String())
	}
}

func TestTimeoutEndsASeriesOfSteps(t *testing.T) {
	for _, opts := range [][]holdfast.ActivityOption{nil, {holdfast.Local()}} {
		inSite(t, func(s *site) {
			s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
				scope, _ := ctx.WithTimeout(2500 * time.Millisecond)
				return void{}, s.steps(scope, 10, opts...)
			}))
			if _, err := order.Call(s.c, "1", void{}); !errors.Is(err, holdfast.ErrDeadline) {
				s.Errorf("got %v, want ErrDeadline", err)
			}
			s.wantEffects("1, 2, 3")
		})
	}
}

func TestTimeoutEndsTheContextOfAStep(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
			scope, _ := ctx.WithTimeout(time.Second)
			return holdfast.Step(scope, "wait", func(ctx context.Context) (void, error) {
				<-ctx.Done()
				return void{}, errors.New("connection closed")
			}, holdfast.Retry{})
		}))
		began := time.Now()
		if _, err := order.Call(s.c, "1", void{}); !errors.Is(err, holdfast.ErrDeadline) || time.Since(began) > 1100*time.Millisecond {
			s.Errorf("got %v after %v, want ErrDeadline after a second", err, time.Since(began))
		}
	})
}

func TestSignalDuringAStepCountsOnlyBeforeTheDeadline(t *testing.T) {
	for after, want := range map[time.Duration]string{time.Second: "completed", 3 * time.Second: "failed"} {
		inSite(t, func(s *site) {
			s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
				scope, _ := ctx.WithTimeout(2 * time.Second)
				return void{}, errors.Join(s.step(ctx, "step", 4*time.Second), errorOf(item.Receive(scope).Await(scope)))
			}))
			s.submit(order, "1", after)
			s.must(item.Submit(s.c, "1", 1))
			s.wantEffects("step")
			s.wantStatus(order, "1", want)
		})
	}
}

func TestAnswerToAPausedRunCountsOnlyBeforeTheDeadline(t *testing.T) {
	for after, want := range map[time.Duration]error{time.Second: nil, time.Hour: holdfast.ErrDeadline} {
		inSite(t, func(s *site) {
			s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
				scope, _ := ctx.WithTimeout(time.Minute)
				return holdfast.NewPromise[void](scope).Await(scope)
			}))
			s.submit(order, "1", time.Second)
			status, err := order.Status(s.c, "1")
			s.must(errors.Join(err, order.Pause(s.c, "1")))
			time.Sleep(after)
			s.must(holdfast.PromiseRef[void]{ID: status.Pending[1].Promise}.Resolve(s.c, void{}))
			time.Sleep(time.Hour)
			s.crash()
			s.must(order.Resume(s.c, "1"))
			if _, err := order.Result(s.c, "1"); !errors.Is(err, want) {
				s.Errorf("an answer after %v: got %v, want %v", after, err, want)
			}
		})
	}
}

func TestActivityAfterASlowStepHasItsWholeTime(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(book.Handle(s.booking(2*time.Second)), order.Handle(func(ctx flow, _ void) (void, error) {
			err := s.step(ctx, "step", 4*time.Second, holdfast.Local())
			return void{}, errors.Join(err, errorOf(book.Call(ctx, void{}, holdfast.Within(3*time.Second))))
		}))
		s.must(errorOf(order.Call(s.c, "1", void{})))
		s.wantEffects("step, book")
	})
}

func TestOperatorCanPauseAndCancelBetweenSteps(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
			ctx.OnFailure(noting("undo", 0))
			return void{}, s.steps(ctx, 10)
		}))
		s.submit(order, "1", 1500*time.Millisecond)
		s.must(order.Pause(s.c, "1"))
		s.wantEffects("1, 2")
		if _, err := amount.Call(s.c, "1", void{}); !errors.Is(err, holdfast.ErrConflict) {
			s.Errorf("got %v from a query between two steps, want ErrConflict", err)
		}
		s.must(order.Resume(s.c, "1"))
		time.Sleep(500 * time.Millisecond)
		s.must(order.Cancel(s.c, "1"))
		s.wantEffects("1, 2, 3, undo")
		s.wantStatus(order, "1", "cancelled")
	})
}

func TestQueryWaitsForTheEndOfASeriesAndHoldsUpNoSignal(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(order.Handle(func(ctx flow, _ void) (_ void, err error) {
			count := 0
			for stop := item.Receive(ctx); !stop.Ready(ctx) && err == nil && count < 100; count++ {
				err = s.step(ctx, "", time.Second)
			}
			amount.Answer(ctx, func(void) (int, error) { return count, nil })
			return void{}, errors.Join(err, ctx.Sleep(time.Minute))
		}))
		s.submit(order, "1", 500*time.Millisecond)
		s.must(item.Submit(s.c, "1", 0, holdfast.After(3*time.Second)))
		if got, err := amount.Call(s.c, "1", void{}); got != 4 || err != nil {
			s.Errorf("got %d, %v; want 4", got, err)
		}
	})
}

func TestStrandWhoseInputsComeDuringItsStepsLetsOthersRun(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(order.Handle(func(ctx flow, _ void) (_ void, err error) {
			rounds := 0
			amount.Answer(ctx, func(void) (int, error) { return rounds, nil })
			holdfast.Go(ctx, func(ctx flow) (void, error) { return note.Call(ctx, "other strand") })
			for ; rounds < 3 && err == nil; rounds++ {
				tick := ctx.Timer(time.Second)
				err = errors.Join(s.step(ctx, "step", 2*time.Second), errorOf(tick.Await(ctx)))
			}
			return void{}, err
		}))
		s.submit(order, "1", time.Second)
		if got, err := amount.Call(s.c, "1", void{}); got != 1 || err != nil {
			s.Errorf("got %d, %v; want an answer in the second round", got, err)
		}
		s.wantEffects("step, other strand, step, step")
	})
}

func TestNoSignalIsLostDuringAStepBeforeATail(t *testing.T) {
	sum := holdfast.NewWorkflow[int, int]("sum")
	add := holdfast.NewSignal[int](sum, "add")
	inSite(t, func(s *site) {
		s.serve(book.Handle(s.booking(3*time.Second)), sum.Handle(func(ctx flow, total int) (int, error) {
			holdfast.Go(ctx, func(ctx flow) (void, error) {
				for {
					n, err := add.Receive(ctx).Await(ctx)
					if err != nil {
						return void{}, err
					}
					total += n
				}
			})
			_, err := holdfast.Select(ctx, book.Start(ctx, void{}), ctx.Timer(time.Second))
			if err = errors.Join(err, s.step(ctx, "", time.Second)); err != nil || total >= 40 {
				return total, err
			}
			return sum.Tail(ctx, ctx.ID(), total)
		}))
		s.must(errorOf(sum.Submit(s.c, "1", 0)))
		for range 40 {
			s.must(add.Submit(s.c, "1", 1))
			time.Sleep(230 * time.Millisecond)
		}
		time.Sleep(time.Minute)
		if got, err := sum.Status(s.c, "1"); got.Status != "completed" {
			s.Errorf("got %+v, %v; want a run that has counted all signals", got, err)
		}
	})
}

func TestUnawaitedUpdateBeforeStepsBecomesADeadLetter(t *testing.T) {
	pay := holdfast.NewUpdate[string, void](holdfast.NewEntity[int]("till"), "pay")
	for name, want := range map[string]int{"early": 1, "late": 1, "crash": 1, "awaited": 0} {
		inSite(t, func(s *site) {
			s.serve(pay.Handle(func(*holdfast.UpdateContext[int], string) (void, error) {
				if name == "late" {
					time.Sleep(5 * time.Second)
				}
				s.effect("refuse")
				return void{}, errRefused
			}), order.Handle(func(ctx flow, _ void) (void, error) {
				paid := pay.Start(ctx, "a", "order 7")
				err := s.steps(ctx, 4)
				if name == "awaited" {
					_, _ = paid.Await(ctx) // the run tolerates the refusal
				}
				return void{}, err
			}))
			s.submit(order, "1", 3900*time.Millisecond)
			if name == "crash" {
				s.crash()
			}
			s.must(errorOf(order.Result(s.c, "1")))
			time.Sleep(time.Minute)
			letters := s.get("/v1/dead-letters")
			if strings.Count(letters, "order 7") != want || s.count("refuse") != 1 || strings.Contains(letters, ":failure") {
				s.Errorf("%s: got %s after %d refusals, want %d dead letters after one", name, letters, s.count("refuse"), want)
			}
		})
	}
}

func TestLoggerIsSilentWhileARunLeavesMemory(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
			defer ctx.Log().Info("order processed")
			return void{}, errorOf(item.Receive(ctx).Await(ctx))
		}))
		s.submit(order, "1", time.Second)
		s.must(s.stop())
		s.start()
		s.wantLogged("order processed", 0)
		s.must(item.Submit(s.c, "1", 1))
		s.must(errorOf(order.Result(s.c, "1")))
		s.wantLogged("order processed", 1)
	})
}
