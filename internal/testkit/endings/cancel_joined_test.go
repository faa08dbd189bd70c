//go:build integration

package endings

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: a cancelled run does not wait for a parked run that it has only joined, in any order of the events.

func TestCancelledRunLeavesAJoinedRunThatIsParkedAfterTheCancellationHasCome(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(order.Handle(paysAndWaits(callChildOnce, noting("refund", 0))), child.Handle(func(ctx flow, _ void) (void, error) {
			if err := ctx.Sleep(2900 * time.Millisecond); err != nil {
				return void{}, err
			}
			time.Sleep(200 * time.Millisecond) // the cancellation comes during this turn
			panic("a bug")
		}))
		s.submit(child, "c", 2*time.Second)

		s.cancelSoon()
		time.Sleep(time.Minute)
		s.wantStatus(order, "1", "cancelled")
		if got, err := child.Status(s.c, "c"); got.Parked == "" {
			s.Errorf("got %+v and %v, want the joined run parked", got, err)
		}
	})
}

func TestCancelledRunLeavesAParkedRunThatItsPolicyWouldJoin(t *testing.T) {
	inSite(t, func(s *site) {
		join := func(ctx flow) error {
			return errorOf(child.Call(ctx, "c", void{}, holdfast.OnConflict(holdfast.RenewIfFailed)))
		}
		s.serve(order.Handle(paysAndWaits(join, noting("refund", 0))), child.Handle(func(flow, void) (void, error) { panic("a bug") }))
		s.submit(child, "c", time.Second)

		s.cancelSoon()
		time.Sleep(time.Minute)
		s.wantStatus(order, "1", "cancelled")
	})
}
