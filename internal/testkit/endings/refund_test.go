//go:build integration

package endings

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// Goal: a cancelled order whose refund has failed is shown as failed, and its repair only finishes the refund.

var (
	giveBack = holdfast.NewActivity[void, void]("give-back")

	fromFailedStep = holdfast.RestartOptions{From: holdfast.FailedStep}
)

// paidOrder charges, and ships after an hour.
func paidOrder(refund func(flow) error) function {
	return func(ctx flow, _ void) (void, error) {
		if _, err := note.Call(ctx, "charge"); err != nil {
			return void{}, err
		}
		ctx.OnFailure(refund)
		if err := ctx.Sleep(time.Hour); err != nil {
			return void{}, err
		}
		return note.Call(ctx, "ship")
	}
}

func callGiveBack(ctx flow) error { return errorOf(giveBack.Call(ctx, void{})) }

// refundingOnceMended binds a refund that the partner refuses until it is mended.
func refundingOnceMended(mended *atomic.Bool, effect func(string)) holdfast.Part {
	return giveBack.Handle(holdfast.Plain(func(context.Context) error {
		if !mended.Load() {
			return errRefused
		}
		effect("refund")
		return nil
	}))
}

func (s *site) cancelPaid(w holdfast.Workflow[void, void]) {
	s.Helper()
	s.submit(w, "1", time.Minute)
	s.must(w.Cancel(s.c, "1"))
	time.Sleep(time.Minute)
}

func TestCancelledOrderIsFailedUntilItsRefundIsRepaired(t *testing.T) {
	inSite(t, func(s *site) {
		var mended atomic.Bool
		s.serve(order.Handle(paidOrder(callGiveBack)), refundingOnceMended(&mended, s.effect))
		s.cancelPaid(order)
		s.crash()

		s.wantStatus(order, "1", "failed")
		err := errorOf(order.Call(s.c, "1", void{}, holdfast.OnConflict(holdfast.RenewIfFailed)))
		if failure, ok := errors.AsType[*holdfast.Error](err); !ok || failure.Code != holdfast.ErrCancelled.Code || !errors.Is(err, errRefused) {
			s.Errorf("got %v, want the cancellation with the refusal", err)
		}
		s.wantLogged("a compensation has failed", 1)
		if overview := s.get("/v1/overview"); !strings.Contains(overview, "compensation: refused") {
			s.Errorf("the overview lacks the refund: %s", overview)
		}

		s.must(order.RestartWith(s.c, "1", fromFailedStep))
		time.Sleep(time.Minute)
		s.wantStatus(order, "1", "failed")

		mended.Store(true)
		s.must(order.RestartWith(s.c, "1", fromFailedStep))
		time.Sleep(2 * time.Hour)
		s.wantStatus(order, "1", "cancelled")
		s.wantEffects("charge, refund")
	})
}

func TestRepairKeepsTheCancellationIfNoStepOfTheRefundHasFailed(t *testing.T) {
	inSite(t, func(s *site) {
		var deployed atomic.Bool
		s.serve(order.Handle(paidOrder(func(ctx flow) error {
			if !deployed.Load() {
				return errRefused
			}
			return errorOf(note.Call(ctx, "refund"))
		})))
		s.cancelPaid(order)
		s.wantStatus(order, "1", "failed")

		deployed.Store(true)
		s.must(order.RestartWith(s.c, "1", fromFailedStep))

		time.Sleep(2 * time.Hour)
		s.wantStatus(order, "1", "cancelled")
		s.wantEffects("charge, refund")
	})
}

func TestOnlyTheChildWithTheFailedRefundIsFailed(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(child.Handle(paidOrder(callGiveBack)), refundingOnceMended(new(atomic.Bool), s.effect),
			order.Handle(func(ctx flow, _ void) (void, error) { return child.Call(ctx, "1", void{}) }))

		s.cancelPaid(order)

		s.wantStatus(child, "1", "failed")
		s.wantStatus(order, "1", "cancelled")
	})
}

func TestParentGetsTheFailedRefundOfACancelledChild(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(child.Handle(paidOrder(callGiveBack)), refundingOnceMended(new(atomic.Bool), s.effect),
			order.Handle(func(ctx flow, _ void) (void, error) { return child.Call(ctx, "1", void{}) }))
		s.submit(order, "1", time.Minute)

		s.must(child.Cancel(s.c, "1"))

		if err := errorOf(order.Result(s.c, "1")); !errors.Is(err, holdfast.ErrCancelled) || !errors.Is(err, errRefused) {
			s.Errorf("got %v, want the cancellation with the refusal", err)
		}
	})
}

func TestRunThatHasEndedInAnOlderFormatStaysCancelled(t *testing.T) {
	inSite(t, func(s *site) {
		s.useFormat7("cancelled-refund", 3*time.Minute) // The order was paid and cancelled, and its refund has failed.
		s.serve(order.Handle(paidOrder(callGiveBack)), refundingOnceMended(new(atomic.Bool), s.effect))

		s.wantStatus(order, "1", "cancelled")
	})
}

func TestSimulatorFailsACancelledOrderUntilItsRefundIsRepaired(t *testing.T) {
	var mended atomic.Bool
	var effects []string
	effect := func(name string) { effects = append(effects, name) }
	app := holdfast.NewApp("shop", order.Handle(paidOrder(callGiveBack)), refundingOnceMended(&mended, effect),
		note.Handle(func(_ context.Context, name string) (void, error) {
			effect(name)
			return void{}, nil
		}))

	holdfasttest.Once(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		wantEnd := func(want string) {
			_, _ = order.Result(c, "1") // the status has the error
			if got, err := order.Status(c, "1"); got.Status != want {
				w.Fatalf("got %+v, %v; want it %s", got, err, want)
			}
		}
		_, submitErr := order.Submit(c, "1", void{})
		w.Sleep(c, time.Minute)
		if err := errors.Join(submitErr, order.Cancel(c, "1")); err != nil {
			w.Fatalf("%v", err)
		}
		wantEnd("failed")

		mended.Store(true)
		if err := order.RestartWith(c, "1", fromFailedStep); err != nil {
			w.Fatalf("%v", err)
		}
		wantEnd("cancelled")
	})

	if got := strings.Join(effects, ", "); got != "charge, refund" {
		t.Errorf("got the effects %q, want one charge and its refund", got)
	}
}
