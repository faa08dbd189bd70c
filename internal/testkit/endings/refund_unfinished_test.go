//go:build integration

package endings

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: the repair of a refund never charges again. It passes an earlier step without a result, and is refused if it cannot
// begin at the refund.

func TestRefundIsRepairedPastAStepWithoutAResult(t *testing.T) {
	for name, c := range map[string]struct {
		start   func(flow)
		crashes bool
	}{
		"given up":        {start: func(ctx flow) { book.Start(ctx.WithoutCancel(), void{}) }},
		"lost in a crash": {start: func(ctx flow) { book.Start(ctx, void{}) }, crashes: true},
		"abandoned child": {start: func(ctx flow) { child.Start(ctx, "1", void{}, holdfast.OnParentClose(holdfast.AbandonChild)) }},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				var mended atomic.Bool
				s.serve(refundingOnceMended(&mended, s.effect),
					book.Handle(func(context.Context, void) (string, error) {
						<-s.Context().Done() // the end of the test
						return "", nil
					}),
					child.Handle(func(ctx flow, _ void) (void, error) { return void{}, ctx.Sleep(24 * time.Hour) }),
					order.Handle(func(ctx flow, _ void) (void, error) {
						c.start(ctx)
						return paidOrder(callGiveBack)(ctx, void{})
					}))
				s.submit(order, "1", time.Minute)
				s.must(order.Cancel(s.c, "1"))
				if c.crashes {
					time.Sleep(time.Second)
					s.crash()
				}

				for range 2 { // the first repair fails again
					time.Sleep(5 * time.Minute)
					s.wantStatus(order, "1", "failed")
					s.must(order.RestartWith(s.c, "1", fromFailedStep))
					time.Sleep(time.Minute)
					mended.Store(true)
				}

				s.crash()
				time.Sleep(2 * time.Hour)
				s.wantStatus(order, "1", "cancelled")
				s.wantEffects("charge, refund")
			})
		})
	}
}

func TestRefundOfAFailedOrderIsRepairedPastAStepWithoutAResult(t *testing.T) {
	for name, start := range map[string]func(flow){
		"lost in a crash": func(ctx flow) { holdfast.Go(ctx, func(ctx flow) (void, error) { return callBook(ctx, void{}) }) },
		"abandoned child": func(ctx flow) { child.Start(ctx, "1", void{}, holdfast.OnParentClose(holdfast.AbandonChild)) },
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				var mended atomic.Bool
				s.serve(refundingOnceMended(&mended, s.effect),
					book.Handle(func(context.Context, void) (string, error) {
						<-s.Context().Done() // the end of the test
						return "", nil
					}),
					child.Handle(func(ctx flow, _ void) (void, error) { return void{}, ctx.Sleep(24 * time.Hour) }),
					order.Handle(func(ctx flow, _ void) (void, error) {
						_, _ = note.Call(ctx, "charge") // it cannot fail
						ctx.OnFailure(callGiveBack)
						start(ctx)
						return void{}, errorOf(refuse.Call(ctx, time.Second))
					}))
				s.submit(order, "1", 2*time.Second)
				s.crash()

				for _, repair := range []holdfast.RestartOptions{fromFailedStep, forced} { // the first one fails again
					time.Sleep(5 * time.Minute)
					s.wantStatus(order, "1", "failed")
					for _, other := range []holdfast.RestartOptions{{}, {From: 1}} {
						s.wantRefusal(other, refundIsDue+"with --from failed")
					}
					s.must(order.RestartWith(s.c, "1", repair))
					time.Sleep(time.Minute)
					mended.Store(true)
				}

				s.crash()
				s.wantEffects("charge, refund")
				s.wantStatus(order, "1", "failed")
			})
		})
	}
}

const refundIsDue = "(activity give-back) has failed, and is still due: finish the compensations "

// failingAfterCharge returns an order that charges, registers a function, and fails.
func failingAfterCharge(register func(flow)) function {
	return func(ctx flow, _ void) (void, error) {
		_, _ = note.Call(ctx, "charge") // it cannot fail
		register(ctx)
		return void{}, errorOf(refuse.Call(ctx, 0))
	}
}

func TestRefundUnderLocksIsNotRepairedByASecondCharge(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(walletParts(0), refundingOnceMended(new(atomic.Bool), s.effect),
			order.Handle(failingAfterCharge(func(ctx flow) { ctx.OnFailure(callGiveBack) })).Locks(lockedWallet))
		s.submit(order, "1", time.Minute)
		s.crash()

		for _, o := range []holdfast.RestartOptions{fromFailedStep, forced, {}, {From: 1}} {
			s.wantRefusal(o, refundIsDue+"in a new run")
		}
		s.wantEffects("charge")

		s.must(order.RestartWith(s.c, "1", holdfast.RestartOptions{Force: true}))
		s.wantEffects("charge, charge")
	})
}

func TestFailedCleanupUnderLocksDoesNotPreventTheRepair(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(walletParts(0), refundingOnceMended(new(atomic.Bool), s.effect),
			order.Handle(failingAfterCharge(func(ctx flow) { ctx.Cleanup(callGiveBack) })).Locks(lockedWallet))
		s.submit(order, "1", time.Minute)

		s.must(order.RestartWith(s.c, "1", forced))

		s.wantEffects("charge, charge")
	})
}

func TestPanicOfACleanupUnderLocksDoesNotPreventTheRepair(t *testing.T) {
	inSite(t, func(s *site) {
		var deployed atomic.Bool
		s.serve(walletParts(0), order.Handle(func(ctx flow, _ void) (void, error) {
			ctx.OnFailure(noting("refund", 0))
			ctx.Cleanup(func(flow) error {
				if !deployed.Load() {
					panic("no such file")
				}
				return nil
			})
			return void{}, errorOf(note.Call(ctx, "charge"))
		}).Locks(lockedWallet).PanicFails())
		s.submit(order, "1", time.Minute)
		s.wantStatus(order, "1", "failed")

		deployed.Store(true)
		s.must(order.RestartWith(s.c, "1", forced))

		s.wantEffects("charge, charge")
		s.wantStatus(order, "1", "completed")
	})
}

func TestRefundThatHasSucceededInPartIsNotRepairedByASecondCharge(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(refundingOnceMended(new(atomic.Bool), s.effect), order.Handle(failingAfterCharge(func(ctx flow) {
			ctx.OnFailure(func(ctx flow) error { return errors.Join(callGiveBack(ctx), errorOf(note.Call(ctx, "restock"))) })
		})))
		s.submit(order, "1", time.Minute)

		s.wantRefusal(forced, "has succeeded, and would run again", refundIsDue+"in a new run, or force a restart from step")

		s.wantEffects("charge, restock")
	})
}

func TestRefundThatHasFailedInItsOwnCodeIsRepairedWithoutASecondCharge(t *testing.T) {
	inSite(t, func(s *site) {
		var deployed atomic.Bool
		s.serve(order.Handle(failingAfterCharge(func(ctx flow) {
			ctx.OnFailure(func(ctx flow) error {
				if !deployed.Load() {
					return errors.New("no account")
				}
				return errorOf(note.Call(ctx, "refund"))
			})
			ctx.OnFailure(noting("restock", 0))
		})))
		s.submit(order, "1", time.Minute)
		s.wantRefusal(holdfast.RestartOptions{}, "a compensation has failed, and is still due")

		deployed.Store(true)
		s.must(order.RestartWith(s.c, "1", forced))

		s.wantEffects("charge, restock, refund")
		s.wantStatus(order, "1", "failed")
	})
}
