//go:build integration

package endings

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: a run is parked if it would take the child of an earlier run or pass for new work, and for no other child.

const oldChild = "has ended in an earlier run or pass"

// inTwoPasses runs some code before and after a Tail to the same ID.
func inTwoPasses(first, second func(flow) (string, error)) func(flow, int) (string, error) {
	return func(ctx flow, pass int) (string, error) {
		if pass > 0 {
			return second(ctx)
		}
		_, _ = first(ctx)
		if err := ctx.Sleep(5 * time.Second); err != nil {
			return "", err
		}
		return careless.Tail(ctx, ctx.ID(), 1)
	}
}

func shipping(item string) func(flow) (string, error) {
	return func(ctx flow) (string, error) { return parcel.Call(ctx, "p", item) }
}

func TestEachWayToAnOldOutcomeParksTheRun(t *testing.T) {
	sendThenCall := func(ctx flow) (string, error) {
		parcel.Send(ctx, "p", "book")
		return parcel.Call(ctx, "p", "book")
	}
	for name, run := range map[string]func(flow, int) (string, error){
		"its error":          inTwoPasses(shipping("lost"), shipping("lost")),
		"another input":      inTwoPasses(shipping("book"), shipping("lamp")),
		"after a sent start": inTwoPasses(sendThenCall, sendThenCall),
		"a Select": inTwoPasses(shipping("book"), func(ctx flow) (string, error) {
			return "", errorOf(holdfast.Select(ctx, parcel.Start(ctx, "p", "book"), ctx.Timer(time.Hour)))
		}),
		"Ready, in a later turn": inTwoPasses(shipping("book"), func(ctx flow) (string, error) {
			shipped := parcel.Start(ctx, "p", "book")
			err := ctx.Sleep(time.Second)
			shipped.Ready(ctx)
			return "", err
		}),
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.serveCareless(run)
				s.wantCarelessParked(oldChild)
			})
		})
	}
}

func TestLaterPassGetsTheOutcomesThatItMeans(t *testing.T) {
	nothing := func(flow) (string, error) { return "", nil }
	tailing := func(ctx flow) (string, error) { return parcel.Tail(ctx, "p", "book") }
	after := func(first, second func(flow) (string, error)) func(flow) (string, error) {
		return func(ctx flow) (string, error) {
			if err := errors.Join(errorOf(first(ctx)), ctx.Sleep(5*time.Second)); err != nil {
				return "", err
			}
			return second(ctx)
		}
	}
	sending := func(options ...holdfast.SendOption) func(flow) (string, error) {
		return func(ctx flow) (string, error) { parcel.Send(ctx, "p", "book", options...); return "", nil }
	}

	for name, c := range map[string]struct {
		first, second func(flow) (string, error)
		want          string
	}{
		"its own child, twice":               {nothing, after(shipping("book"), shipping("book")), "book"},
		"a child that it has sent":           {nothing, after(sending(), shipping("book")), "book"},
		"a child that it has renewed":        {shipping("lamp"), after(sending(holdfast.OnConflict(holdfast.RejectIfOpen)), shipping("book")), "book"},
		"a Tail to its own child":            {nothing, after(shipping("book"), tailing), "book"},
		"a Tail to a child that it has sent": {nothing, after(sending(), tailing), "book"},
		"a Tail to an old child":             {shipping("book"), tailing, holdfast.ErrConflict.Code},
		"an old child that it never reads": {shipping("book"), func(ctx flow) (string, error) {
			parcel.Start(ctx, "p", "book")
			return "unread", ctx.Sleep(time.Second)
		}, "unread"},
		"the child of another parent": {func(ctx flow) (string, error) { return "", errorOf(child.Call(ctx, "c", void{})) }, shipping("book"), "book"},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.serveCareless(inTwoPasses(c.first, c.second),
					child.Handle(func(ctx flow, _ void) (void, error) { return void{}, errorOf(shipping("book")(ctx)) }))
				s.wantCareless(c.want)
			})
		})
	}
}

func TestLoopChargesNoFurtherMonthAndShipsAfterARestartWithNewIDs(t *testing.T) {
	monthly := holdfast.NewLoop[int]("monthly")
	inSite(t, func(s *site) {
		var mended atomic.Bool
		s.serve(child.Handle(func(ctx flow, _ void) (void, error) { return note.Call(ctx, "ship") }),
			monthly.Handle(func(ctx flow, months *int) (bool, error) {
				id := "box"
				if mended.Load() {
					id = ""
				}
				*months++
				err := errors.Join(errorOf(note.Call(ctx, "charge")), errorOf(child.Call(ctx, id, void{})), ctx.Sleep(time.Second))
				return *months == 3, err
			}))
		s.must(errorOf(monthly.Submit(s.c, "1", 0)))
		s.wantEffects("charge, ship, charge")

		mended.Store(true)
		s.crash()
		s.must(monthly.RestartWith(s.c, "1", holdfast.RestartOptions{From: 2, Force: true}))
		s.wantEffects("charge, ship, charge, ship, charge, ship")
	})
}

func TestRetryKeepsTheOldChildrenAndAnyOtherLaterRunIsParked(t *testing.T) {
	inSite(t, func(s *site) {
		// The input is the number of the try.
		s.serveCareless(func(ctx flow, try int) (string, error) {
			item, err := shipping("book")(ctx)
			if try == 0 {
				return "", errRefused
			}
			return item, err
		})
		s.wantCareless(errRefused.Code)

		s.must(errorOf(careless.Submit(s.c, "1", 1, holdfast.OnConflict(holdfast.RenewIfFailed))))
		s.wantCareless("book")

		s.must(careless.RestartWith(s.c, "1", holdfast.RestartOptions{Force: true}))
		s.wantCareless("book")

		s.must(errorOf(careless.Submit(s.c, "1", 2, holdfast.OnConflict(holdfast.RejectIfOpen))))
		s.wantCarelessParked(oldChild)
	})
}

func TestRetriedLoopKeepsOnlyTheChildrenOfTheFailedOne(t *testing.T) {
	inSite(t, func(s *site) {
		var retried atomic.Bool
		s.serveCareless(func(ctx flow, pass int) (string, error) {
			id := []string{"a", "b", "c", "c"}[pass]
			if err := errors.Join(ctx.Sleep(time.Second), errorOf(parcel.Call(ctx, id, "book"))); err != nil || (pass == 1 && !retried.Load()) {
				return "", errRefused
			}
			return careless.Tail(ctx, ctx.ID(), pass+1)
		})
		s.wantCareless(errRefused.Code)

		retried.Store(true)
		s.must(errorOf(careless.Submit(s.c, "1", 0, holdfast.OnConflict(holdfast.RenewIfFailed))))
		s.wantCarelessParked("child parcel/c " + oldChild)
	})
}
