//go:build integration

package endings

import (
	"context"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
)

// Goal: a repair repeats no effect of an activity that calls another server.

type expiredLogin struct{}

func (expiredLogin) Invoke(context.Context, client.Request) (client.Reply, error) {
	return client.Reply{}, &client.Error{Code: holdfast.ErrUnauthenticated.Code, Class: uint8(holdfast.Denied), InTransit: true}
}

func TestRepairKeepsTheIDAfterAnErrorInTransit(t *testing.T) {
	for name, options := range map[string][]holdfast.ActivityOption{
		"attempts":    {twoAttempts},
		"one attempt": {holdfast.Retry{Attempts: 1}},
		"local":       {twoAttempts, holdfast.Local()},
		"operator":    nil,
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				refusal := errorOf(sendParcel.Call(holdfast.NewClient(expiredLogin{}).With(s.Context()), "1", void{}))
				s.serve(chargeCard.Handle(s.provider(refusal, time.Now().Add(30*time.Minute)), options...),
					order.Handle(func(ctx flow, _ void) (void, error) { return chargeCard.Call(ctx, "charge") }))
				s.submit(order, "1", time.Minute)
				if options == nil {
					s.post("/v1/workflows/order/1/steps/1/fail")
				}
				time.Sleep(time.Hour)
				s.crash()

				s.wantRefusal(holdfast.RestartOptions{}, "may have taken effect")
				s.must(order.RestartWith(s.c, "1", repairing))

				s.wantEffects("charge")
				s.wantStatus(order, "1", "completed")
			})
		})
	}
}

func TestRepairOfOneAttemptRepeatsNoRequestOfItsOwnClient(t *testing.T) {
	inSite(t, func(s *site) {
		mended := time.Now().Add(time.Minute)
		s.serve(
			sendParcel.Handle(func(ctx *holdfast.UpdateContext[int], _ void) (int, error) {
				ctx.State++
				return ctx.State, nil
			}),
			shipByProxy.Handle(func(ctx context.Context, _ void) (int, error) {
				parcels, err := sendParcel.Call(holdfast.NewClient(lossyProxy{behind: s.server.Client().Conn()}).With(ctx), "1", void{})
				if time.Now().Before(mended) {
					return 0, errHungUp
				}
				return parcels, err
			}, holdfast.Retry{Attempts: 1}),
			parcelOrder.Handle(func(ctx flow, _ void) (int, error) { return shipByProxy.Call(ctx, void{}) }))
		s.must(errorOf(parcelOrder.Submit(s.c, "1", void{})))
		time.Sleep(time.Hour)

		s.must(parcelOrder.RestartWith(s.c, "1", forced))

		if got, err := parcelOrder.Result(s.c, "1"); got != 1 {
			s.Errorf("got %d parcels and %v, want one", got, err)
		}
	})
}
