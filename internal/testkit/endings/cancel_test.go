//go:build integration

package endings

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: a cancellation hides no result of work that is under way, and still ends each run in time.

var (
	wallet       = holdfast.NewEntity[int]("wallet")
	draw         = holdfast.NewUpdate[int, int](wallet, "debit")
	balance      = holdfast.NewRead[void, int](wallet, "balance")
	walletHolder = holdfast.NewWorkflow[void, void]("wallet-holder")
	changed      = holdfast.NewSignal[string](order, "changed")
	levy         = holdfast.NewEvent("levy", lockedWallet)
)

func lockedWallet(void) []holdfast.Ref { return []holdfast.Ref{wallet.Ref("a")} }

// serveWallet starts a server whose wallet is locked for some time.
func (s *site) serveWallet(locked time.Duration, parts ...holdfast.Part) {
	s.serve(holdfast.Parts(parts), walletParts(locked))
	s.submit(walletHolder, "1", time.Second)
}

func walletParts(locked time.Duration) holdfast.Parts {
	return holdfast.Parts{
		draw.Handle(func(ctx *holdfast.UpdateContext[int], cents int) (int, error) {
			ctx.State -= cents
			return ctx.State, nil
		}),
		holdfast.On(wallet, levy, func(ctx *holdfast.EventContext[int], _ void) error {
			ctx.State -= 5
			return nil
		}),
		balance.Handle(holdfast.NoInput(func(ctx *holdfast.ReadContext[int]) (int, error) { return ctx.State, nil })),
		walletHolder.Handle(func(ctx flow, _ void) (void, error) { return void{}, ctx.Sleep(locked) }).Locks(lockedWallet),
	}
}

func (s *site) wantBalance(want int) {
	s.Helper()
	if got, err := balance.Call(s.c, "a", void{}); got != want || err != nil {
		s.Errorf("got the balance %d and %v, want %d", got, err, want)
	}
}

// cancelSoon starts the order, and cancels it a second later.
func (s *site) cancelSoon() {
	s.Helper()
	s.submit(order, "1", time.Second)
	s.must(order.Cancel(s.c, "1"))
}

// wantCancelledAfter checks the time that the order takes to end.
func (s *site) wantCancelledAfter(want time.Duration) {
	s.Helper()
	began := time.Now()
	_, err := order.Result(s.c, "1")
	if took := time.Since(began); !errors.Is(err, holdfast.ErrCancelled) || took.Round(time.Second) != want {
		s.Errorf("got %v after %v, want the cancellation after %v", err, took, want)
	}
	s.wantStatus(order, "1", "cancelled")
}

// paysAndWaits returns an order that registers its refund after the payment.
func paysAndWaits(pay, refund func(flow) error) function {
	return func(ctx flow, _ void) (void, error) {
		if err := pay(ctx); err != nil {
			return void{}, err
		}
		ctx.OnFailure(refund)
		return void{}, ctx.Sleep(24 * time.Hour)
	}
}

func payByBooking(ctx flow) error  { return errorOf(book.Call(ctx, void{})) }
func payByUpdate(ctx flow) error   { return errorOf(draw.Call(ctx, "a", 5)) }
func refundUpdate(ctx flow) error  { return errorOf(draw.Call(ctx, "a", -5)) }
func callChildOnce(ctx flow) error { return errorOf(child.Call(ctx, "c", void{})) }

// transfer is an activity with two effects, which heeds its context between them.
func (s *site) transfer(takes time.Duration) func(context.Context, void) (string, error) {
	return func(ctx context.Context, _ void) (string, error) {
		s.effect("debit")
		select {
		case <-time.After(takes):
			s.effect("credit")
			return "", nil
		case <-ctx.Done():
			s.effect(fmt.Sprint("told ", holdfast.CancelRequested(ctx)))
			return "", ctx.Err()
		}
	}
}

func TestCancelledOrderRefundsTheChargeThatWasUnderWay(t *testing.T) {
	for name, options := range map[string][]holdfast.ActivityOption{
		"in the server": nil, "in a worker": {holdfast.Pool(pool)}, "local": {holdfast.Local()}, "at most once": {holdfast.AtMostOnce()},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.serve(book.Handle(s.transfer(3*time.Second), options...), order.Handle(paysAndWaits(payByBooking, noting("refund", 0))))
				if name == "in a worker" {
					s.startWorker()
				}
				s.cancelSoon()
				s.wantCancelledAfter(2 * time.Second)
				s.wantEffects("debit, credit, refund")
			})
		})
	}
}

func TestCancelledRunCompletesAfterItsLastStep(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(book.Handle(s.transfer(3*time.Second)), order.Handle(bookOrUndo))
		s.cancelSoon()
		s.wantEffects("debit, credit")
		s.wantStatus(order, "1", "completed")
	})
}

func TestTimeoutOfAScopeDoesNotReplaceAnEarlierCancellation(t *testing.T) {
	waits := map[string]func(flow, *holdfast.Future[string]) error{
		"Await": func(ctx flow, f *holdfast.Future[string]) error { return errorOf(f.Await(ctx)) },
		"Any": func(ctx flow, f *holdfast.Future[string]) error {
			late := holdfast.Go(ctx, func(flow) (string, error) { return "", holdfast.ErrDeadline })
			return errorOf(holdfast.Any(ctx, f, late))
		},
	}
	for name, wait := range waits {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.serve(book.Handle(s.transfer(time.Hour)), order.Handle(func(ctx flow, _ void) (void, error) {
					scope, stop := ctx.WithTimeout(3 * time.Second)
					defer stop()
					if err := wait(ctx, book.Start(scope, void{})); !errors.Is(err, holdfast.ErrDeadline) {
						return void{}, err
					}
					return void{}, nil // the order can do without the booking
				}))
				s.cancelSoon()
				s.wantCancelledAfter(2 * time.Second)
			})
		})
	}
}

func TestOutcomeInTheTurnOfTheCancellationIsTheOnlyOne(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(book.Handle(s.transfer(3*time.Second)), order.Handle(paysAndWaits(payByBooking, noting("refund", 0))))
		s.submit(order, "1", time.Second)
		s.must(order.Pause(s.c, "1"))
		s.must(order.Cancel(s.c, "1"))
		time.Sleep(time.Minute)

		s.must(order.Resume(s.c, "1"))
		s.wantCancelledAfter(0)
		s.wantEffects("debit, credit, refund")
	})
}

func TestCancellationWaitsForAStoredRequestThroughACrash(t *testing.T) {
	inStrand := func(ctx flow) *holdfast.Future[void] {
		return holdfast.Go(ctx, func(ctx flow) (void, error) { return paysAndWaits(payByUpdate, refundUpdate)(ctx, void{}) })
	}
	for name, function := range map[string]function{
		"update":         paysAndWaits(payByUpdate, refundUpdate),
		"event":          paysAndWaits(func(ctx flow) error { return levy.Raise(ctx, void{}) }, refundUpdate),
		"child":          paysAndWaits(callChildOnce, refundUpdate),
		"awaited strand": func(ctx flow, _ void) (void, error) { return inStrand(ctx).Await(ctx) },
		"strand at the end": func(ctx flow, _ void) (void, error) {
			inStrand(ctx)
			return void{}, ctx.Sleep(time.Hour)
		},
		"shielded start": paysAndWaits(func(ctx flow) error { return errorOf(draw.Start(ctx.WithoutCancel(), "a", 5).Await(ctx)) }, refundUpdate),
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.serveWallet(10*time.Minute, order.Handle(function), child.Handle(func(ctx flow, _ void) (void, error) { return void{}, payByUpdate(ctx) }))
				s.cancelSoon()
				time.Sleep(2 * time.Minute)
				s.crash()
				time.Sleep(2 * time.Minute)
				s.wantStatus(order, "1", "running")

				time.Sleep(10 * time.Minute)
				s.wantStatus(order, "1", "cancelled")
				s.wantBalance(0)
				s.wantLogged("ends without the results", 0)
			})
		})
	}
}

func TestFailedRunWaitsForTheUpdateOfAStrandUnlessThatHasLost(t *testing.T) {
	for hasLost, want := range map[bool]int{false: 0, true: -5} {
		inSite(t, func(s *site) {
			s.serveWallet(2*time.Minute, order.Handle(func(ctx flow, _ void) (void, error) {
				paying := holdfast.Go(ctx, func(ctx flow) (void, error) { return paysAndWaits(payByUpdate, refundUpdate)(ctx, void{}) })
				if hasLost {
					_, _ = holdfast.Select(ctx, paying, ctx.Timer(time.Second))
				}
				return void{}, errorOf(refuse.Call(ctx, time.Second))
			}))
			s.submit(order, "1", 5*time.Minute)
			s.wantStatus(order, "1", "failed")
			s.wantBalance(want)
		})
	}
}

func TestTerminatingTheChildFreesItsCancelledParent(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
			ctx.OnFailure(noting("undo", 0))
			return void{}, callChildOnce(ctx)
		}), child.Handle(func(ctx flow, _ void) (void, error) { return void{}, ctx.WithoutCancel().Sleep(24 * time.Hour) }))
		s.cancelSoon()
		s.wantEffects("")

		s.must(child.Terminate(s.c, "c"))
		s.wantCancelledAfter(0)
		s.wantEffects("undo")
	})
}

func TestCancelledAttemptIsToldAfterItsGraceOrAtAHeartbeat(t *testing.T) {
	for name, c := range map[string]struct {
		beatsAt, want time.Duration
	}{
		"no heartbeat":      {want: 10 * time.Second},
		"earlier heartbeat": {beatsAt: time.Millisecond},
		"later heartbeat":   {beatsAt: 4 * time.Second, want: 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.serve(order.Handle(bookOrUndo), book.Handle(func(ctx context.Context, _ void) (string, error) {
					if c.beatsAt > 0 {
						time.Sleep(c.beatsAt)
						_ = holdfast.Heartbeat(ctx, 1)
					}
					return s.transfer(time.Hour)(ctx, void{})
				}))
				s.cancelSoon()
				s.wantCancelledAfter(c.want)
				s.wantEffects("debit, told true, undo")
			})
		})
	}
}

func TestCancellationEndsRetriesAlsoThroughACrash(t *testing.T) {
	for crashes, want := range map[bool]string{false: "attempt, attempt, undo", true: "attempt, undo"} {
		inSite(t, func(s *site) {
			s.serve(order.Handle(bookOrUndo), book.Handle(func(context.Context, void) (string, error) {
				s.effect("attempt")
				time.Sleep(3 * time.Second)
				return "", errors.New("503")
			}))
			if crashes {
				s.cancelSoon()
				time.Sleep(time.Second)
				s.crash()
			} else {
				s.submit(order, "1", 4*time.Second)
				s.must(order.Cancel(s.c, "1"))
			}
			s.wantEffects(want)
			s.wantStatus(order, "1", "cancelled")
		})
	}
}

func TestCancellationBeginsNoAttemptThatWaitsForRoom(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(book.Handle(s.transfer(3*time.Second), holdfast.Concurrency(1)), order.Handle(func(ctx flow, _ void) (void, error) {
			return void{}, errorOf(holdfast.All(ctx, book.Start(ctx, void{}), book.Start(ctx, void{})))
		}))
		s.cancelSoon()
		s.wantCancelledAfter(2 * time.Second)
		s.wantEffects("debit, credit")
	})
}

func TestCancellationEndsTheWaitsThatWouldLoseTheirBound(t *testing.T) {
	inStrand := func(ctx flow, body func(flow) error) error {
		return errorOf(holdfast.Go(ctx, func(ctx flow) (void, error) { return void{}, body(ctx) }).Await(ctx))
	}
	for name, c := range map[string]struct {
		wait func(flow) error
		want time.Duration
	}{
		"read": {wait: func(ctx flow) error { return errorOf(balance.Call(ctx, "a", void{})) }},
		"select with a timer": {wait: func(ctx flow) error {
			return errorOf(holdfast.Select(ctx, draw.Start(ctx, "a", 5), ctx.Timer(time.Hour)))
		}},
		"abandoned child": {wait: func(ctx flow) error {
			return errorOf(child.Call(ctx, "c", void{}, holdfast.OnParentClose(holdfast.AbandonChild)))
		}},
		"strand with a shielded sleep": {wait: func(ctx flow) error {
			return inStrand(ctx, func(ctx flow) error { return ctx.WithoutCancel().Sleep(time.Hour) })
		}},
		"strand that swallows the end of its sleep": {wait: func(ctx flow) error {
			return inStrand(ctx, func(ctx flow) error {
				_ = ctx.Sleep(time.Hour)
				return nil
			})
		}},
		"strand that ignores errors": {want: 10 * time.Second, wait: func(ctx flow) error {
			return inStrand(ctx, func(ctx flow) error {
				for {
					_ = payByBooking(ctx)
				}
			})
		}},
		"select that a stopped activity wins": {want: 10 * time.Second, wait: func(ctx flow) error {
			return errorOf(holdfast.Select(ctx, book.Start(ctx, void{}), book.Start(ctx, void{})))
		}},
		"timeout of a scope": {want: 4 * time.Second, wait: func(ctx flow) error {
			scope, stop := ctx.WithTimeout(5 * time.Second)
			defer stop()
			return payByBooking(scope)
		}},
		"shielded activity": {want: 30 * time.Second, wait: func(ctx flow) error {
			return errorOf(book.Start(ctx.WithoutCancel(), void{}).Await(ctx))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.serveWallet(time.Hour, book.Handle(s.transfer(time.Hour)),
					child.Handle(func(ctx flow, _ void) (void, error) { return void{}, ctx.Sleep(time.Hour) }),
					order.Handle(func(ctx flow, _ void) (void, error) { return void{}, c.wait(ctx) }))
				s.cancelSoon()
				s.wantCancelledAfter(c.want)
			})
		})
	}
}

func TestCancelledRunLeavesARunThatItHasJoined(t *testing.T) {
	for _, state := range []string{"running", "paused", "parked before the join", "parked after the join"} {
		t.Run(state, func(t *testing.T) {
			inSite(t, func(s *site) {
				panicsAfter := map[string]time.Duration{"parked before the join": time.Second, "parked after the join": 2500 * time.Millisecond}[state]
				s.serve(order.Handle(paysAndWaits(callChildOnce, noting("refund", 0))), child.Handle(func(ctx flow, _ void) (void, error) {
					if panicsAfter > 0 && ctx.Sleep(panicsAfter) == nil {
						panic("a bug")
					}
					return void{}, ctx.Sleep(time.Hour)
				}))
				s.submit(child, "c", 2*time.Second)
				if state == "paused" {
					s.must(child.Pause(s.c, "c"))
				}

				s.cancelSoon()
				s.wantCancelledAfter(0)
				s.crash()
				if got, err := child.Status(s.c, "c"); got.Status != "running" || err != nil {
					s.Errorf("got %+v and %v, want the joined run open", got, err)
				}
			})
		})
	}
}

func TestStrandTakesNoSignalAfterAWaitThatOutlastsTheCancellation(t *testing.T) {
	apply := func(ctx flow, next *holdfast.Future[string]) error {
		change, err := next.Await(ctx)
		if err != nil {
			return err
		}
		note.Send(ctx, "took "+change)
		return payByBooking(ctx)
	}
	for name, function := range map[string]function{
		"ready": func(ctx flow, _ void) (void, error) {
			err := apply(ctx, changed.Receive(ctx))
			for next := changed.Receive(ctx); err == nil && next.Ready(ctx); next = changed.Receive(ctx) {
				err = apply(ctx, next)
			}
			return void{}, err
		},
		"await": func(ctx flow, _ void) (none void, err error) {
			for err == nil {
				next := changed.Receive(ctx)
				if _, err = holdfast.Select(ctx, next, ctx.Timer(time.Hour)); err == nil {
					err = apply(ctx, next)
				}
			}
			return none, err
		},
		"next pass": func(ctx flow, _ void) (void, error) {
			if err := apply(ctx, changed.Receive(ctx)); err != nil {
				return void{}, err
			}
			return order.Tail(ctx, ctx.ID(), void{})
		},
	} {
		for _, options := range [][]holdfast.ActivityOption{nil, {holdfast.Local()}} {
			t.Run(fmt.Sprint(name, ", local ", options != nil), func(t *testing.T) {
				inSite(t, func(s *site) {
					s.serve(order.Handle(function), book.Handle(s.booking(3*time.Second), options...))
					s.must(errors.Join(changed.Submit(s.c, "1", "first"), changed.Submit(s.c, "1", "second")))
					s.cancelSoon()

					time.Sleep(time.Minute)
					if first, booked, second := s.count("took first"), s.count("book"), s.count("took second"); first != 1 || booked != 1 || second != 0 {
						s.Errorf("got the effects %q, want only those of the first change", s.effects)
					}
				})
			})
		}
	}
}

func TestStrandThatHasGotTheCancellationTakesItsSignals(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(book.Handle(s.booking(3*time.Second)), order.Handle(func(ctx flow, _ void) (void, error) {
			err := errors.Join(payByBooking(ctx), ctx.Sleep(time.Hour))
			change, _ := changed.Receive(ctx).Await(ctx)
			note.Send(ctx, "took "+change)
			return void{}, err
		}))
		s.must(changed.Submit(s.c, "1", "first"))
		s.cancelSoon()
		s.wantEffects("book, took first")
	})
}

func TestContextForLibrariesEndsWhenItsStrandHasGotTheCancellation(t *testing.T) {
	for waits, want := range map[bool]string{true: "book, undo, cleanup <nil>", false: "book, cleanup <nil>"} {
		inSite(t, func(s *site) {
			s.serve(book.Handle(s.booking(3*time.Second)), order.Handle(func(ctx flow, _ void) (void, error) {
				derived, release := context.WithCancel(ctx.Context())
				defer release()
				shielded := ctx.WithoutCancel().Context()
				ctx.Cleanup(func(ctx flow) error { return errorOf(note.Call(ctx, fmt.Sprint("cleanup ", ctx.Context().Err()))) })
				defer func() {
					if derived.Err() != nil && shielded.Err() == nil {
						_, _ = note.Call(ctx.WithoutCancel(), "undo")
					}
				}()

				if err := payByBooking(ctx); err == nil && waits {
					_ = ctx.Sleep(time.Hour)
				}
				return void{}, ctx.Context().Err()
			}))
			s.cancelSoon()
			s.wantEffects(want)
			s.wantStatus(order, "1", map[bool]string{true: "cancelled", false: "completed"}[waits])
		})
	}
}
