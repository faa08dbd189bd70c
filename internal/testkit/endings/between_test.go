//go:build integration

package endings

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: the inputs that arrive between local steps change no id, starve nothing, and are not lost.

func TestRepeatedStepKeepsItsIDsAfterNewInputs(t *testing.T) {
	for _, input := range []string{"signal", "timeout", "cancellation"} {
		inSite(t, func(s *site) {
			s.serve(order.Handle(func(ctx flow, _ void) (_ void, err error) {
				if input == "timeout" {
					scope, _ := ctx.WithTimeout(2200 * time.Millisecond)
					holdfast.NewPromise[void](scope)
				}
				for n := 0; n < 3 && err == nil; n++ {
					item.Receive(ctx).Ready(ctx)
					id := ctx.NewID()
					_, err = holdfast.Step(ctx, "charge", func(ctx context.Context) (void, error) {
						s.effect(fmt.Sprint(n, id, holdfast.AttemptFrom(ctx).ID))
						time.Sleep(time.Second)
						return void{}, nil
					})
				}
				return void{}, err
			}))
			s.submit(order, "1", 2300*time.Millisecond)
			s.must(item.Submit(s.c, "1", 1))
			if input == "cancellation" {
				s.must(order.Cancel(s.c, "1"))
			}
			s.crash()
			s.must(errorOf(order.Result(s.c, "1")))
			if len(s.effects) != 4 || s.effects[2] != s.effects[3] {
				s.Errorf("after a %s: got %q, want the third step twice with the same ids", input, s.effects)
			}
		})
	}
}

func TestQueryOfABusyRunIsAnsweredAndSeesEarlierSignals(t *testing.T) {
	consumer := holdfast.NewLoop[int]("consumer")
	next, last := holdfast.NewSignal[int](consumer, "next"), holdfast.NewQuery[void, int](consumer, "last")
	for _, eachPass := range []int{1, 1000} {
		inSite(t, func(s *site) {
			s.serve(consumer.Handle(func(ctx flow, n *int) (_ bool, err error) {
				last.Answer(ctx, func(void) (int, error) { return *n, nil })
				for count := 0; count < eachPass && err == nil; count++ {
					*n, err = next.Receive(ctx).Await(ctx)
					err = errors.Join(err, s.step(ctx, "", time.Second))
				}
				return false, err
			}))
			s.must(errorOf(consumer.Submit(s.c, "1", 0)))
			for n := range 50 {
				s.must(next.Submit(s.c, "1", n, holdfast.After(time.Duration(n)*900*time.Millisecond)))
			}
			time.Sleep(2800 * time.Millisecond)
			if got, err := last.Call(s.c, "1", void{}); got != 3 || err != nil {
				s.Errorf("with %d signals in each pass: got %d, %v; want 3", eachPass, got, err)
			}
			time.Sleep(time.Minute)
			if got, err := last.Call(s.c, "1", void{}); got != 49 || err != nil {
				s.Errorf("with %d signals in each pass: got %d, %v at the end; want 49", eachPass, got, err)
			}
		})
	}
}

func TestQueriesDoNotKeepARunFromItsNextTurn(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
			amount.Answer(ctx, func(void) (int, error) {
				time.Sleep(50 * time.Millisecond)
				return 0, nil
			})
			tick := ctx.Timer(500 * time.Millisecond)
			return void{}, errors.Join(s.step(ctx, "", time.Second), errorOf(tick.Await(ctx)))
		}))
		s.submit(order, "1", 700*time.Millisecond)
		var pollers sync.WaitGroup
		defer pollers.Wait()
		for range 3 {
			pollers.Go(func() {
				for range 50 {
					if _, err := amount.Call(s.c, "1", void{}); err != nil {
						s.Error(err)
					}
				}
			})
		}
		time.Sleep(time.Second)
		s.wantStatus(order, "1", "completed")
	})
}

func TestSelectThatCannotBlockLetsNoOtherStrandRun(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
			other := holdfast.Go(ctx, func(ctx flow) (void, error) { return void{}, s.step(ctx, "other", 0) })
			return void{}, errors.Join(s.step(ctx, "first", time.Second), errorOf(holdfast.Select(ctx, item.Receive(ctx), ctx.Timer(0))),
				s.step(ctx, "second", 0), errorOf(other.Await(ctx)))
		}))
		s.submit(order, "1", 500*time.Millisecond)
		s.must(item.Submit(s.c, "1", 1))
		s.wantEffects("first, second, other")
	})
}

func TestSignalDuringTheLastStepBecomesADeadLetter(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(order.Handle(func(ctx flow, _ void) (void, error) { return void{}, s.steps(ctx, 1) }))
		s.submit(order, "1", 500*time.Millisecond)
		s.must(item.Submit(s.c, "1", 1))
		s.wantEffects("1")
		if letters := s.get("/v1/dead-letters"); strings.Count(letters, `"item"`) != 1 {
			s.Errorf("got %s, want the signal", letters)
		}
	})
}

func TestReplayMakesNoSecondDeadLetterOfAnUpdate(t *testing.T) {
	pay := holdfast.NewUpdate[string, void](holdfast.NewEntity[int]("till"), "pay")
	inSite(t, func(s *site) {
		s.serve(pay.Handle(func(*holdfast.UpdateContext[int], string) (void, error) { return void{}, errRefused }),
			child.Handle(func(ctx flow, _ void) (void, error) { return void{}, ctx.Sleep(time.Minute) }),
			order.Handle(func(ctx flow, _ void) (void, error) {
				pay.Start(ctx, "a", "order 7")
				child.Start(ctx, "c", void{}, holdfast.OnParentClose(holdfast.WaitForChild))
				holdfast.Go(ctx, func(ctx flow) (void, error) { return void{}, s.steps(ctx, 1) })
				return void{}, nil
			}))
		s.submit(order, "1", 5*time.Second)
		s.crash()
		s.wantEffects("1")
		if letters := s.get("/v1/dead-letters"); strings.Count(letters, "order 7") != 1 {
			s.Errorf("got %s, want one dead letter", letters)
		}
	})
}

func TestGracefulStopRepeatsNoStep(t *testing.T) {
	inSite(t, func(s *site) {
		s.patience = 30 * time.Second
		s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
			return void{}, errors.Join(s.step(ctx, "slow", 6*time.Second), s.steps(ctx, 2))
		}))
		s.submit(order, "1", time.Second)
		s.must(s.stop())
		s.wantEffects("slow")
		s.start()
		s.wantEffects("slow, 1, 2")
	})
}

func TestCrashInAStepKeepsTheBranchThatHasLedToIt(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
			approval, branch := item.Receive(ctx), "expire"
			first, err := holdfast.Select(ctx, approval, ctx.Timer(time.Second))
			if first == approval {
				branch = "approve"
			}
			return void{}, errors.Join(err, s.step(ctx, branch, 5*time.Second))
		}))
		s.submit(order, "1", 2*time.Second)
		s.must(item.Submit(s.c, "1", 1))
		s.crash()
		s.wantEffects("expire, expire")
	})
}

func TestWorkBeforeAStepRunsBesideItAndKeepsItsDeadline(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
			scope, _ := ctx.WithTimeout(3 * time.Second)
			note.Start(scope, "activity")
			return void{}, s.step(scope, "step", 8*time.Second)
		}))
		s.submit(order, "1", 4*time.Second)
		s.crash()
		s.wantEffects("activity, step")
		s.wantStatus(order, "1", "failed")
	})
}

func TestRestartKnowsOfARefundInARunningStep(t *testing.T) {
	for _, terminates := range []bool{false, true} {
		inSite(t, func(s *site) {
			s.serve(child.Handle(func(ctx flow, _ void) (void, error) { return note.Call(ctx, "charge") }),
				order.Handle(func(ctx flow, _ void) (void, error) {
					ctx.OnFailure(func(ctx flow) error { return s.step(ctx, "refund", 4*time.Second) })
					return void{}, errors.Join(errorOf(child.Call(ctx, "pay", void{})), s.step(ctx, "", 0), errRefused)
				}))
			s.submit(order, "1", time.Second)
			if terminates {
				s.must(order.Terminate(s.c, "1"))
			}
			s.get("/v1/workflows/order/1/steps")
			for _, err := range []error{order.Restart(s.c, "1"), order.RestartFrom(s.c, "1", 2)} {
				if !errors.Is(err, holdfast.ErrConflict) {
					s.Errorf("terminated %v: got %v from a restart, want it refused", terminates, err)
				}
			}
			s.wantEffects("charge, refund")
		})
	}
}

func TestDeadlineEndsAttemptsDuringAStepOutsideOfItsScope(t *testing.T) {
	for _, place := range []holdfast.ActivityOption{holdfast.Retry{}, holdfast.Pool(pool)} {
		inSite(t, func(s *site) {
			s.serve(book.Handle(func(ctx context.Context, _ void) (string, error) {
				<-ctx.Done()
				s.effect("give up")
				return "", ctx.Err()
			}, place), order.Handle(func(ctx flow, _ void) (void, error) {
				scope, _ := ctx.WithTimeout(2 * time.Second)
				running := book.Start(scope, void{})
				return void{}, errors.Join(s.step(ctx, "step", 8*time.Second), errorOf(running.Await(ctx)))
			}))
			if _, inServer := place.(holdfast.Retry); !inServer {
				s.startWorker()
			}
			if _, err := order.Call(s.c, "1", void{}); !errors.Is(err, holdfast.ErrDeadline) {
				s.Errorf("got %v, want ErrDeadline", err)
			}
			s.wantEffects("give up, step")
		})
	}
}
