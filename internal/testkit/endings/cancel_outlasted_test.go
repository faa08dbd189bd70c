//go:build integration

package endings

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: a run whose step has outlasted its cancellation overlooks no signal, keeps no money, and is not revived.

var (
	backlog  = holdfast.NewWorkflow[void, void]("backlog")
	enqueued = holdfast.NewSignal[string](backlog, "enqueued", holdfast.StartsRun())
	dispute  = holdfast.NewWorkflow[void, void]("dispute") // a request would rule out locks for order
	objected = holdfast.NewRequest[string, void](dispute, "objected")
)

func TestOutlastedCancellationPassesForNoTimeoutAndNoTimer(t *testing.T) {
	unlessLate := func(err error) error {
		if errors.Is(err, holdfast.ErrDeadline) {
			return nil
		}
		return err
	}
	sleepUnlessReady := func(ctx flow, timer *holdfast.Future[void]) error {
		if timer.Ready(ctx) {
			return nil
		}
		return ctx.Sleep(time.Hour)
	}

	// Each of these completes the order if it takes the cancellation for the end of its time.
	for name, goOn := range map[string]func(ctx, scope flow, never, hour *holdfast.Future[void]) error{
		"Await": func(_, scope flow, never, _ *holdfast.Future[void]) error {
			return unlessLate(errorOf(never.Await(scope)))
		},
		"All": func(ctx, _ flow, never, _ *holdfast.Future[void]) error {
			return unlessLate(errorOf(holdfast.All(ctx, never)))
		},
		"Any": func(ctx, _ flow, never, _ *holdfast.Future[void]) error {
			return unlessLate(errorOf(holdfast.Any(ctx, never)))
		},
		"Select":  func(ctx, _ flow, never, _ *holdfast.Future[void]) error { return errorOf(holdfast.Select(ctx, never)) },
		"a timer": func(ctx, _ flow, _, hour *holdfast.Future[void]) error { return sleepUnlessReady(ctx, hour) },
		"a new timer": func(ctx, _ flow, _, _ *holdfast.Future[void]) error {
			return sleepUnlessReady(ctx, ctx.Timer(time.Hour))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.serve(book.Handle(s.transfer(5*time.Second)), order.Handle(func(ctx flow, _ void) (void, error) {
					scope, stop := ctx.WithTimeout(3 * time.Second)
					defer stop()
					never, hour := holdfast.When(scope, func() bool { return false }), ctx.Timer(time.Hour)
					if err := payByBooking(ctx); err != nil {
						return void{}, err
					}
					ctx.OnFailure(noting("refund", 0))
					return void{}, goOn(ctx, scope, never, hour)
				}))
				s.cancelSoon()
				s.wantCancelledAfter(4 * time.Second)
				s.wantEffects("debit, credit, refund")
			})
		})
	}
}

func TestErrAndSleepOfNoLengthReplaceEachOtherInAnOpenRun(t *testing.T) {
	for name, c := range map[string]struct {
		beginsWithErr, isCancelled bool
		effects, status            string
	}{
		"Err first":              {true, false, "debit, credit, ship", "completed"},
		"Sleep first":            {false, false, "debit, credit, ship", "completed"},
		"Err first, cancelled":   {true, true, "debit, credit, refund", "cancelled"},
		"Sleep first, cancelled": {false, true, "debit, credit, refund", "cancelled"},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				var usesErr atomic.Bool
				usesErr.Store(c.beginsWithErr)
				ask := func(ctx flow) error {
					if usesErr.Load() {
						return ctx.Err()
					}
					return ctx.Sleep(0)
				}
				s.serve(book.Handle(s.transfer(5*time.Second)), order.Handle(func(ctx flow, _ void) (void, error) {
					if err := errors.Join(ask(ctx), payByBooking(ctx)); err != nil {
						return void{}, err
					}
					ctx.OnFailure(noting("refund", time.Minute))
					if err := ask(ctx); err != nil {
						return void{}, err
					}
					return void{}, noting("ship", time.Minute)(ctx.WithoutCancel())
				}))

				s.submit(order, "1", time.Second)
				if c.isCancelled {
					s.must(order.Cancel(s.c, "1"))
				}
				time.Sleep(20 * time.Second) // The run has asked twice, and waits before its last effect.
				usesErr.Store(!c.beginsWithErr)
				s.crash()

				s.wantEffects(c.effects)
				s.wantStatus(order, "1", c.status)
			})
		})
	}
}

func TestErrReturnsTheErrorOfItsOwnScope(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
			timed, _ := ctx.WithTimeout(time.Second)
			stopped, stop := ctx.WithCancel()
			if err := errors.Join(timed.Err(), stopped.Err(), ctx.Sleep(time.Minute)); err != nil {
				return void{}, err
			}

			stop()
			return note.Call(ctx, fmt.Sprint(errors.Is(timed.Err(), holdfast.ErrDeadline), errors.Is(stopped.Err(), holdfast.ErrCancelled),
				stopped.WithoutCancel().Err() == nil, ctx.Err() == nil))
		}))

		s.submit(order, "1", time.Second)

		s.wantEffects("true true true true")
	})
}

func TestOwnStopOfALoserIsNoNewsOfTheCancellation(t *testing.T) {
	inSite(t, func(s *site) {
		s.serveWallet(5*time.Second, book.Handle(s.transfer(time.Hour)), order.Handle(func(ctx flow, _ void) (void, error) {
			scope, stop := ctx.WithCancel()
			promise, activity := holdfast.NewPromise[void](scope), book.Start(scope, void{})
			err := payByUpdate(ctx)
			stop()
			_, _ = promise.Await(ctx)
			_, _ = activity.Await(ctx)
			return void{}, errors.Join(err, ctx.Context().Err())
		}))
		s.cancelSoon()
		s.wantEffects("debit, told true")
		s.wantStatus(order, "1", "completed")
	})
}

func TestPromiseAfterAnOutlastedCancellationIsAConflictForItsReceiver(t *testing.T) {
	inSite(t, func(s *site) {
		sent := make(chan holdfast.PromiseRef[bool], 1)
		s.serve(book.Handle(s.transfer(3*time.Second)), order.Handle(func(ctx flow, _ void) (void, error) {
			holdfast.NewPromise[string](ctx) // Its type must not judge the answer to the refused one.
			if err := payByBooking(ctx); err != nil {
				return void{}, err
			}
			approval := holdfast.NewPromise[bool](ctx)
			ctx.UnlessReplaying(func() { sent <- approval.Ref() })
			_, err := approval.Await(ctx)
			return void{}, errors.Join(err, ctx.WithoutCancel().Sleep(time.Minute))
		}))
		s.cancelSoon()

		ref := <-sent
		for _, status := range []string{"running", "cancelled"} {
			if err := ref.Resolve(s.c, true); !errors.Is(err, holdfast.ErrConflict) {
				s.Errorf("while the run is %s: got %v, want a conflict", status, err)
			}
			time.Sleep(time.Hour)
		}
	})
}

// cancelWithChanges cancels the order while its update waits for the wallet, and crashes before the answer.
func (s *site) cancelWithChanges(f function, changes int, parts ...holdfast.Part) {
	s.Helper()
	s.serveWallet(time.Minute, order.Handle(f), holdfast.Parts(parts))
	s.submit(order, "1", time.Second)
	for range changes {
		s.must(changed.Submit(s.c, "1", "change"))
	}
	s.must(order.Cancel(s.c, "1"))
	time.Sleep(time.Second)
	s.crash()
}

// crashAfterPayment makes a replay pass the code that follows the payment.
func (s *site) crashAfterPayment() {
	time.Sleep(90 * time.Second)
	s.crash()
}

func TestReadyCountsTheSignalsThatWaitAtACancelledRun(t *testing.T) {
	for _, inherits := range []bool{false, true} {
		for _, changes := range []int{0, 1, 3} {
			inSite(t, func(s *site) {
				s.cancelWithChanges(func(ctx flow, _ void) (void, error) {
					if isCancelled := ctx.Timer(time.Hour).Ready(ctx); !isCancelled {
						if err := payByUpdate(ctx); inherits && err == nil {
							return order.Tail(ctx, ctx.ID(), void{})
						}
					}

					count := 0
					for changed.Receive(ctx).Ready(ctx) {
						count++
					}
					note.Send(ctx, fmt.Sprint("saw ", count))
					_ = ctx.WithoutCancel().Sleep(2 * time.Minute)
					return void{}, ctx.Sleep(time.Hour)
				}, changes)
				s.crashAfterPayment()

				s.wantEffects(fmt.Sprint("saw ", changes))
				s.wantStatus(order, "1", "cancelled")
			})
		}
	}
}

func TestWaitingSignalGivesTheCancellationAndStays(t *testing.T) {
	type text = *holdfast.Future[string]
	for name, look := range map[string]func(ctx flow, next, done text) error{
		"ready": func(ctx flow, next, _ text) error {
			if first, again := next.Ready(ctx), next.Ready(ctx); !first || !again {
				return nil
			}
			return errorOf(next.Await(ctx))
		},
		"select": func(ctx flow, next, done text) error { return errorOf(holdfast.Select(ctx, next, done)) },
		"any":    func(ctx flow, next, done text) error { return errorOf(holdfast.Any(ctx, next, done)) },
		"when": func(ctx flow, next, _ text) error {
			isReady := next.Ready(ctx)
			if !holdfast.When(ctx, func() bool { return isReady }).Ready(ctx) {
				return nil
			}
			return errorOf(holdfast.Select(ctx, next))
		},
	} {
		for changes, want := range map[int]string{0: "completed", 1: "cancelled"} {
			t.Run(name+", "+want, func(t *testing.T) {
				inSite(t, func(s *site) {
					s.cancelWithChanges(func(ctx flow, _ void) (void, error) {
						done := holdfast.Go(ctx, func(flow) (string, error) { return "", nil })
						_ = payByUpdate(ctx)
						err := look(ctx, changed.Receive(ctx), done)
						if err != nil {
							change, _ := changed.Receive(ctx).Await(ctx)
							note.Send(ctx, change)
						}
						return void{}, err
					}, changes)

					s.wantEffects(strings.Repeat("change", changes))
					s.wantStatus(order, "1", want)
				})
			})
		}
	}
}

func TestRequestThatACancelledRunHasSeenGetsAnError(t *testing.T) {
	inSite(t, func(s *site) {
		s.serveWallet(time.Minute, dispute.Handle(func(ctx flow, _ void) (void, error) {
			_ = payByUpdate(ctx)
			next := objected.Receive(ctx)
			if !next.Ready(ctx) {
				return void{}, nil
			}
			return void{}, errorOf(next.Await(ctx))
		}))
		s.submit(dispute, "1", time.Second)
		s.must(dispute.Cancel(s.c, "1"))
		time.Sleep(time.Second)
		s.crash()

		if _, err := objected.Call(s.c, "1", "no"); !errors.Is(err, holdfast.ErrUnanswered) {
			s.Errorf("got %v, want it unanswered", err)
		}
		s.wantStatus(dispute, "1", "cancelled")
	})
}

func TestCancelledLoopLeavesItsOtherStartingSignalsAsDeadLetters(t *testing.T) {
	inSite(t, func(s *site) {
		s.serveWallet(time.Minute, backlog.Handle(func(ctx flow, _ void) (none void, err error) {
			for next := enqueued.Receive(ctx); err == nil && next.Ready(ctx); next = enqueued.Receive(ctx) {
				if _, err = next.Await(ctx); err == nil {
					err = payByUpdate(ctx)
				}
			}
			return none, err
		}))
		for range 3 {
			s.must(enqueued.Submit(s.c, "1", "change"))
		}
		time.Sleep(time.Second)
		s.must(backlog.Cancel(s.c, "1"))
		s.crash()

		time.Sleep(5 * time.Minute)
		s.wantStatus(backlog, "1", "cancelled")
		s.wantBalance(-5)
		if letters := s.get("/v1/dead-letters"); strings.Count(letters, `"handler":"enqueued"`) != 2 {
			s.Errorf("got %s, want two dead letters", letters)
		}
	})
}

func TestCancellationRefusesOnlyATailCallThatWouldDropARefund(t *testing.T) {
	ship := holdfast.NewUpdate[void, void](holdfast.NewEntity[int]("depot"), "ship")
	toChild := func(ctx flow) (void, error) { return child.Tail(ctx, "", void{}) }
	for name, c := range map[string]struct {
		tail            func(flow) (void, error)
		noRefund        bool
		effects, status string
	}{
		"another workflow": {tail: toChild, effects: "refund", status: "cancelled"},
		"no compensation":  {tail: toChild, noRefund: true, effects: "target", status: "completed"},
		"shielded":         {tail: func(ctx flow) (void, error) { return toChild(ctx.WithoutCancel()) }, effects: "target", status: "completed"},
		"update":           {tail: func(ctx flow) (void, error) { return ship.Tail(ctx, "a", void{}) }, effects: "target", status: "completed"},
		"next pass":        {tail: func(ctx flow) (void, error) { return order.Tail(ctx, ctx.ID(), void{}) }, status: "cancelled"},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.cancelWithChanges(func(ctx flow, _ void) (void, error) {
					if err := payByUpdate(ctx); err != nil {
						return void{}, err
					}
					if !c.noRefund {
						ctx.OnFailure(noting("refund", 2*time.Minute))
					}
					return c.tail(ctx)
				}, 0, child.Handle(func(ctx flow, _ void) (void, error) { return note.Call(ctx.WithoutCancel(), "target") }),
					ship.Handle(func(ctx *holdfast.UpdateContext[int], _ void) (void, error) {
						note.Send(ctx, "target")
						return void{}, nil
					}))
				s.crashAfterPayment()

				s.wantEffects(c.effects)
				s.wantStatus(order, "1", c.status)
			})
		})
	}
}

func TestTailCallBeforeTheUpgradeStandsInAReplay(t *testing.T) {
	inSite(t, func(s *site) {
		s.useFormat7("cancelled-tail", 3*time.Second) // The order was cancelled in its sleep, and its cleanup is open.
		s.serve(child.Handle(func(ctx flow, _ void) (void, error) { return note.Call(ctx.WithoutCancel(), "target") }),
			order.Handle(func(ctx flow, _ void) (void, error) {
				ctx.OnFailure(noting("refund", 0))
				ctx.Cleanup(noting("cleanup", time.Minute))
				_ = ctx.Sleep(time.Hour)
				return child.Tail(ctx, "", void{})
			}))

		s.wantEffects("cleanup, target")
	})
}

const askedToCancel = "the run was asked to cancel"

// declinedUntil returns an order whose charge is declined after three seconds, before a time.
func declinedUntil(mended time.Time) function {
	return func(ctx flow, _ void) (void, error) {
		if ctx.Now().Before(mended) {
			return void{}, errorOf(refuse.Call(ctx, 3*time.Second))
		}
		return note.Call(ctx, "ship")
	}
}

func TestOrderThatFailsAfterItsCancellationGoesOnOnlyByForce(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
			if _, err := book.Call(ctx, void{}); err != nil {
				return void{}, err
			}
			return note.Call(ctx, "ship")
		}), book.Handle(declinedAtFirst(time.Now().Add(time.Minute))))
		s.cancelSoon()
		time.Sleep(time.Hour)
		s.crash()
		s.wantStatus(order, "1", "failed")

		for _, o := range []holdfast.RestartOptions{{}, {From: 1}} {
			s.wantRefusal(o, askedToCancel)
		}
		for _, query := range []string{"", "&dry_run=true"} {
			if got := s.post("/v1/bulk/workflows/restart?is=failed&until=0s" + query); !strings.Contains(got, askedToCancel) {
				s.Errorf("in bulk%s: got %s, want the refusal", query, got)
			}
		}
		if _, err := order.Call(s.c, "1", void{}, renewIfFailed); !errors.Is(err, errRefused) {
			s.Errorf("got %v, want the old error", err)
		}
		s.wantEffects("")

		s.must(order.RestartWith(s.c, "1", holdfast.RestartOptions{From: 1, Force: true}))
		s.wantEffects("ship")
	})
}

func TestForcedBulkRepairShipsOnlyTheOrderThatWasNotCancelled(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(book.Handle(declinedAtFirst(time.Now().Add(time.Minute))), order.Handle(func(ctx flow, _ void) (void, error) {
			if _, err := note.Call(ctx, "reserve "+ctx.ID()); err != nil {
				return void{}, err
			}
			ctx.OnFailure(noting("release "+ctx.ID(), 0))
			if err := payByBooking(ctx); err != nil {
				return void{}, err
			}
			return note.Call(ctx, "ship "+ctx.ID())
		}))
		s.cancelSoon()
		time.Sleep(10 * time.Second)
		s.submit(order, "2", time.Hour)
		s.wantStatus(order, "1", "failed")

		s.post("/v1/bulk/workflows/restart?is=failed&until=0s&from=failed&force=true")
		time.Sleep(time.Minute)
		s.crash()

		const repaired = "reserve 1, release 1, reserve 2, release 2, reserve 2, ship 2"
		s.wantEffects(repaired)
		s.wantStatus(order, "1", "cancelled")

		s.must(order.RestartWith(s.c, "1", holdfast.RestartOptions{From: 1, Force: true}))
		s.wantEffects(repaired + ", reserve 1, ship 1")
	})
}

func TestRepairOfACancelledRunMakesOnlyItsStepsUnderWithoutCancel(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(book.Handle(declinedAtFirst(time.Now().Add(90*time.Minute))), order.Handle(func(ctx flow, _ void) (void, error) {
			period := ctx.WithoutCancel()
			if err := payByBooking(period); err != nil {
				return void{}, err
			}
			if _, err := note.Call(period, "deliver"); err != nil {
				return void{}, err
			}
			return note.Call(ctx, "next period")
		}))
		s.cancelSoon()

		for range 2 { // the first repair fails again
			time.Sleep(time.Hour)
			s.wantStatus(order, "1", "failed")
			s.must(order.RestartWith(s.c, "1", holdfast.RestartOptions{From: holdfast.FailedStep, Force: true}))
			time.Sleep(time.Second)
			s.crash() // during the payment, so the next repair needs force
		}

		s.wantEffects("deliver")
		s.wantStatus(order, "1", "cancelled")
	})
}

func TestRepairThatKeepsTheCancellationNeedsNoForce(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(book.Handle(declinedAtFirst(time.Now().Add(time.Minute))), order.Handle(callBook))
		s.cancelSoon()
		time.Sleep(time.Hour)
		s.wantStatus(order, "1", "failed")

		s.must(order.RestartWith(s.c, "1", fromFailedStep))

		time.Sleep(time.Minute)
		s.wantStatus(order, "1", "cancelled")
	})
}

func TestRefundOfAnOrderThatFailsAfterItsCancellationIsRepairedWithoutForce(t *testing.T) {
	for _, cancelsAfter := range []time.Duration{time.Second, 4 * time.Second} { // during the charge, and during the refund
		inSite(t, func(s *site) {
			mended := time.Now().Add(time.Minute)
			s.serve(book.Handle(declinedAtFirst(mended)), order.Handle(func(ctx flow, _ void) (void, error) {
				ctx.OnFailure(func(ctx flow) error {
					if err := payByBooking(ctx); err != nil {
						return err
					}
					return errorOf(note.Call(ctx, "refund"))
				})
				return void{}, errorOf(refuse.Call(ctx, 3*time.Second))
			}))
			s.submit(order, "1", cancelsAfter)
			s.must(order.Cancel(s.c, "1"))
			time.Sleep(time.Hour)

			s.must(order.RestartWith(s.c, "1", fromFailedStep))
			s.wantEffects("refund")

			s.crash()
			s.wantRefusal(holdfast.RestartOptions{From: 1}, askedToCancel)
		})
	}
}

func TestRestartRenewsAChildThatHasFailedAfterItsParentCancelledIt(t *testing.T) {
	for _, policy := range [][]holdfast.CallOption{nil, {renewIfFailed}} {
		inSite(t, func(s *site) {
			mended := time.Now().Add(time.Minute)
			s.serve(child.Handle(declinedUntil(mended)), order.Handle(func(ctx flow, _ void) (void, error) {
				shipping := child.Start(ctx, "c", void{}, policy...)
				if ctx.Now().Before(mended) {
					return void{}, errorOf(refuse.Call(ctx, time.Second))
				}
				return shipping.Await(ctx)
			}))
			s.submit(order, "1", time.Hour)
			s.wantStatus(child, "c", "failed")

			s.must(order.RestartWith(s.c, "1", holdfast.RestartOptions{RestartChildren: true}))
			s.wantEffects("ship")
			s.wantStatus(order, "1", "completed")
		})
	}
}

// declinedAtFirst returns an activity that takes three seconds, and is refused before a time.
func declinedAtFirst(mended time.Time) func(context.Context, void) (string, error) {
	return func(ctx context.Context, _ void) (string, error) {
		time.Sleep(3 * time.Second)
		return "", errorOf(failingUntil(mended)(ctx))
	}
}
