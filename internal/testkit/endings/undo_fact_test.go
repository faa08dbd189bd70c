//go:build integration

package endings

import (
	"errors"
	"testing"
	"time"
)

// Goal: RenewIfFailed follows what the compensations have done, and not the words of an error.

func TestWordsOfAnErrorDoNotDecideWhetherARunIsRenewed(t *testing.T) {
	errOffer := errors.New("title: missing; compensation: must be positive")
	for name, c := range map[string]struct {
		rest func(flow) error
		want string
	}{
		"own words":          {func(flow) error { return errOffer }, "charge, charge"},
		"words of a child":   {func(ctx flow) error { return errorOf(child.Call(ctx, "offer", void{})) }, "charge, charge"},
		"refund of a child":  {func(ctx flow) error { return errorOf(child.Call(ctx, "refund", void{})) }, "charge"},
		"replaced by parent": {func(ctx flow) error { _, _ = child.Call(ctx, "refund", void{}); return errRefused }, "charge"},
		"panic after a refund": {func(ctx flow) error {
			ctx.Cleanup(func(flow) error { panic("no file") })
			ctx.OnFailure(func(flow) error { return errRefused })
			return errRefused
		}, "charge"},
		"panic after a success": {func(ctx flow) error {
			ctx.Cleanup(func(flow) error { panic("no file") })
			ctx.OnFailure(noting("refund", 0))
			return nil
		}, "charge"},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.serve(
					order.Handle(func(ctx flow, _ void) (void, error) {
						_, _ = note.Call(ctx, "charge") // it cannot fail
						return void{}, c.rest(ctx)
					}).PanicFails(),
					child.Handle(func(ctx flow, _ void) (void, error) {
						if ctx.ID() == "refund" {
							ctx.OnFailure(func(flow) error { return errRefused })
						}
						return void{}, errOffer
					}))

				for range 2 {
					_, _ = order.Call(s.c, "1", void{}, renewIfFailed)
					s.crash()
					s.wantStatus(order, "1", "failed")
				}

				s.wantEffects(c.want)
			})
		})
	}
}

func TestRefundThatHasFailedInAnOlderFormatIsNotRenewed(t *testing.T) {
	inSite(t, func(s *site) {
		s.useFormat7("failed-refund", 2*time.Minute)
		s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
			ctx.OnFailure(func(flow) error { return errRefused })
			return chargeAndFail(ctx, void{})
		}))
		s.wantStatus(order, "1", "failed")

		_, _ = order.Call(s.c, "1", void{}, renewIfFailed)

		s.wantEffects("")
	})
}
