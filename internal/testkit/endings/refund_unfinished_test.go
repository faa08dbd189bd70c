//go:build integration

package endings

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: the refund of a cancelled order can be repaired although an earlier step has no result.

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
