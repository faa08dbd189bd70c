//go:build integration

package endings

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: the work that a run leaves behind finishes if something relies on it, and is reported otherwise.

const stoppedWork = "has stopped work without getting its result"

func lockedTill(void) []holdfast.Ref { return []holdfast.Ref{till.Ref("a")} }

var (
	till     = holdfast.NewEntity[int]("till")
	tillPart = holdfast.NewUpdate[void, void](till, "touch").Handle(func(*holdfast.UpdateContext[int], void) (void, error) { return void{}, nil })
)

func TestRunWarnsOfWorkThatDoesNotHappen(t *testing.T) {
	for name, c := range map[string]struct {
		run             function
		status, warning string
	}{
		"compensations before a Tail": {func(ctx flow, _ void) (void, error) {
			ctx.OnFailure(noting("refund", 0))
			return child.Tail(ctx, "c", void{})
		}, "completed", "Tail drops the compensations"},
		"a refund that is only started": {func(ctx flow, _ void) (void, error) {
			ctx.OnFailure(func(ctx flow) error {
				note.Start(ctx, "refund")
				return nil
			})
			return void{}, errRefused
		}, "failed", stoppedWork},
		"a child that a deferred stop cancels": {func(ctx flow, _ void) (void, error) {
			ctx, stop := ctx.WithTimeout(time.Hour)
			defer stop()
			child.Start(ctx, "c", void{}, holdfast.OnParentClose(holdfast.WaitForChild))
			return void{}, nil
		}, "completed", stoppedWork},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.serve(order.Handle(c.run), child.Handle(func(ctx flow, _ void) (void, error) { return void{}, ctx.Sleep(time.Second) }))
				s.submit(order, "1", 0)
				s.wantEffects("")
				s.wantStatus(order, "1", c.status)
				s.wantLogged(c.warning, 1)
			})
		})
	}
}

func TestClientDoesNotWaitForALoser(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(book.Handle(s.booking(20*time.Second)), order.Handle(func(ctx flow, _ void) (void, error) {
			return void{}, errorOf(holdfast.Select(ctx, book.Start(ctx, void{}), ctx.Timer(time.Second)))
		}))
		s.submit(order, "1", 1100*time.Millisecond)
		s.wantStatus(order, "1", "completed")
		s.wantEffects("book")
		s.wantLogged(stoppedWork, 0)
	})
}

func TestNextHolderOfAPermitWaitsForAStoppedAttempt(t *testing.T) {
	queue := holdfast.NewQueue("tenants")
	for _, cancels := range []bool{false, true} {
		for _, options := range [][]holdfast.ActivityOption{nil, {holdfast.Pool(pool)}} {
			inSite(t, func(s *site) {
				s.serve(book.Handle(s.booking(6*time.Second), options...), order.InQueue(queue, nil),
					queue.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}),
					order.Handle(func(ctx flow, _ void) (void, error) {
						if ctx.ID() == "2" {
							return note.Call(ctx, "second run")
						}
						scope, stop := ctx.WithTimeout(2 * time.Second)
						defer stop()
						_, err := book.Call(scope, void{})
						return void{}, errors.Join(err, ctx.WithoutCancel().Sleep(time.Second))
					}))
				if options != nil {
					s.startWorker()
				}
				s.submit(order, "1", time.Second)
				s.submit(order, "2", 0)
				if cancels {
					s.must(order.Cancel(s.c, "1"))
				}
				time.Sleep(7 * time.Second)
				s.wantStatus(order, "2", "completed")
				s.wantEffects("book, second run")
			})
		}
	}
}

func TestLocksKeepAllWorkThatHasNotLost(t *testing.T) {
	lateRefund := func(s *site, after time.Duration) holdfast.Part {
		began := time.Now()
		return book.Handle(func(context.Context, void) (string, error) {
			if time.Since(began) < after {
				return "", errors.New("503")
			}
			s.effect("refund")
			return "", nil
		}, holdfast.Retry{Max: time.Second})
	}
	race := func(ctx flow) error {
		return errorOf(holdfast.Select(ctx, book.Start(ctx, void{}), ctx.Timer(time.Second)))
	}
	for name, c := range map[string]struct {
		undo  func(flow) error
		after time.Duration
		want  string
	}{
		"beside a failure": {func(ctx flow) error {
			return errorOf(holdfast.All(ctx, book.Start(ctx, void{}), refuse.Start(ctx, 0)))
		}, 2 * time.Minute, "refund"},
		"a loser in time": {race, 25 * time.Second, "refund"},
		"a late loser":    {race, 35 * time.Second, ""},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.serve(tillPart, lateRefund(s, c.after), order.Handle(func(ctx flow, _ void) (void, error) {
					ctx.OnFailure(c.undo)
					return void{}, errRefused
				}).Locks(lockedTill))
				s.submit(order, "1", 0)
				s.wantEffects(c.want)
				s.wantStatus(order, "1", "failed")
			})
		})
	}
}

func TestCancelledRunEndsAlthoughAStrandIgnoresItsErrors(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
			holdfast.Go(ctx, func(ctx flow) (void, error) {
				for {
					_, _ = item.Receive(ctx).Await(ctx) // the strand expects to end with its run
				}
			})
			return void{}, ctx.Sleep(time.Hour)
		}))
		s.submit(order, "1", time.Second)
		s.must(order.Cancel(s.c, "1"))
		time.Sleep(time.Second)
		s.wantStatus(order, "1", "cancelled")
	})
}

func TestFailedRunEndsAlthoughAStrandIgnoresItsStoppedScope(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
			scope, stop := ctx.WithCancel()
			defer stop()
			holdfast.Go(ctx, func(ctx flow) (void, error) {
				for {
					_, _ = item.Receive(scope).Await(ctx) // the strand expects to end with its run
				}
			})
			return void{}, errorOf(refuse.Call(ctx, 0))
		}))
		s.submit(order, "1", time.Second)
		s.wantStatus(order, "1", "failed")
	})
}

func TestFailedRunAwaitsItsKeptChildWithoutAWarning(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(child.Handle(func(ctx flow, _ void) (void, error) { return void{}, noting("child", time.Minute)(ctx) }),
			order.Handle(func(ctx flow, _ void) (void, error) {
				child.Start(ctx, "c", void{}, holdfast.OnParentClose(holdfast.WaitForChild))
				return void{}, errRefused
			}))
		s.submit(order, "1", 50*time.Second)
		s.wantStatus(order, "1", "running")
		s.wantEffects("child")
		s.wantLogged("without the results", 0)
	})
}
