//go:build integration

package endings

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: an old child parks its parent also if it has outlasted the remote child that stood for it, or the parent's earlier run.

const (
	pastRemoteChild = 8 * 24 * time.Hour
	parentRetention = time.Hour
)

var (
	recurring = holdfast.NewWorkflow[void, void]("recurring")
	recur     = holdfast.NewSignal[void](recurring, "recur", holdfast.StartsRun())
)

func keptParcel() holdfast.Part {
	return parcel.Handle(func(_ flow, item string) (string, error) { return item, nil }).Retain(365 * 24 * time.Hour)
}

// afterPause runs some code before and after a pause.
func afterPause(pause time.Duration, first, second func(flow) (string, error)) func(flow) (string, error) {
	return func(ctx flow) (string, error) {
		if err := errors.Join(errorOf(first(ctx)), ctx.Sleep(pause)); err != nil {
			return "", err
		}
		return second(ctx)
	}
}

func doNothing(flow) (string, error) { return "", nil }

func sendBook(ctx flow) (string, error) {
	parcel.Send(ctx, "p", "book")
	return "", nil
}

// hasMetOldChild reports whether a run is parked for an old child if it should be, and has otherwise completed.
func hasMetOldChild(status *holdfast.WorkflowStatus, parks bool) bool {
	if parks {
		return strings.Contains(status.Parked, "child parcel/p "+oldChild)
	}
	return status.Status == "completed"
}

func TestRunThatOutlastsItsRemoteChildParksOnlyALaterPassOfTheParent(t *testing.T) {
	ship := shipping("book")
	renew := func(ctx flow) (string, error) {
		parcel.Send(ctx, "p", "book", holdfast.OnConflict(holdfast.RejectIfOpen))
		return "", nil
	}
	sendAndShip := func(pause time.Duration) func(flow) (string, error) { return afterPause(pause, sendBook, ship) }
	attach := func(ctx flow) (string, error) {
		return parcel.Call(ctx, "p", "book", holdfast.OnConflict(holdfast.Attach))
	}
	delegate := func(ctx flow) (string, error) { return "", errorOf(child.Call(ctx, "c", void{})) }

	for name, c := range map[string]struct {
		run   func(flow, int) (string, error)
		parks bool
	}{
		"the child of the last pass":  {inTwoPasses(ship, afterPause(pastRemoteChild, doNothing, ship)), true},
		"with Attach":                 {inTwoPasses(ship, afterPause(pastRemoteChild, doNothing, attach)), false},
		"its own child, twice":        {inTwoPasses(doNothing, afterPause(pastRemoteChild, ship, ship)), false},
		"a child that it has sent":    {inTwoPasses(doNothing, sendAndShip(pastRemoteChild)), false},
		"the child of another parent": {inTwoPasses(delegate, afterPause(pastRemoteChild, doNothing, ship)), false},

		"sent hours before the call":   {inTwoPasses(sendAndShip(2*time.Hour), sendAndShip(2*time.Hour)), true},
		"sent days before the call":    {inTwoPasses(ship, sendAndShip(pastRemoteChild)), true},
		"only sent by the last pass":   {inTwoPasses(afterPause(time.Hour, sendBook, doNothing), ship), true},
		"renewed behind an old deputy": {inTwoPasses(ship, afterPause(2*time.Hour, renew, ship)), true},
		"renewed without a deputy":     {inTwoPasses(ship, afterPause(pastRemoteChild, renew, ship)), false},
	} {
		t.Run(name, func(t *testing.T) {
			app := holdfast.NewApp("shop", careless.Handle(c.run), holdfast.Remote("shipping", holdfast.Dial("localhost"), parcel),
				child.Handle(func(ctx flow, _ void) (void, error) { return void{}, errorOf(ship(ctx)) }))
			holdfasttest.Run(t, app, func(w *holdfasttest.World) {
				w.Do(func(client *holdfast.ClientContext) {
					client = w.UntilAnswered(client)
					_, err := careless.Submit(client, "1", 0)
					w.Sleep(client, pastRemoteChild+24*time.Hour)
					status, unread := careless.Status(client, "1")
					if err = errors.Join(err, unread); err != nil || !hasMetOldChild(&status, c.parks) {
						w.Fatalf("got %+v and %v, want parked = %v", status, err, c.parks)
					}

					// No run may be left parked.
					if c.parks {
						_ = careless.Terminate(client, "1")
					}
				})
			}, holdfasttest.Remotes(holdfast.NewApp("shipping", keptParcel())), holdfasttest.AllFaults(), holdfasttest.Seeds(fulltest.Count(3, 20)))
		})
	}
}

func TestRunThatOutlastsItsRemoteChildParksTheParentOnAServer(t *testing.T) {
	inSite(t, func(s *site) {
		other := &site{T: s.T, store: memory.New(memory.Config{Identity: host.Identity{Partitions: 4}})}
		other.serve(keptParcel())
		s.serve(careless.Handle(inTwoPasses(shipping("book"), afterPause(pastRemoteChild, sendBook, shipping("book")))),
			holdfast.Remote("shipping", other.server.Client(), parcel))
		s.must(errorOf(careless.Submit(s.c, "1", 0)))

		time.Sleep(time.Hour)
		s.crash()
		time.Sleep(pastRemoteChild)
		s.wantCarelessParked(oldChild)
		s.crash()
		s.wantCarelessParked(oldChild)
	})
}

func (s *site) wantRecurring(parks bool) {
	s.Helper()
	time.Sleep(time.Minute)
	status, err := recurring.Status(s.c, "1")
	if s.must(err); !hasMetOldChild(&status, parks) {
		s.Fatalf("got %+v, want parked = %v", status, parks)
	}
}

func startRecurring(options ...holdfast.SendOption) func(*site) error {
	return func(s *site) error { return errorOf(recurring.Submit(s.c, "1", void{}, options...)) }
}

func TestChildThatOutlastsAnEarlierRunParksOnlyARunForNewWork(t *testing.T) {
	for name, c := range map[string]struct {
		start func(*site) error
		parks bool
	}{
		"RejectIfOpen":      {startRecurring(holdfast.OnConflict(holdfast.RejectIfOpen)), true},
		"Renew":             {startRecurring(holdfast.OnConflict(holdfast.Renew)), true},
		"a starting signal": {func(s *site) error { return recur.Submit(s.c, "1", void{}) }, true},
		"RenewIfFailed":     {startRecurring(holdfast.OnConflict(holdfast.RenewIfFailed)), false},
		"no policy":         {startRecurring(), false},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.serve(keptParcel(), recurring.Handle(func(ctx flow, _ void) (void, error) {
					recur.Receive(ctx).Ready(ctx)
					return void{}, errorOf(afterPause(time.Second, shipping("book"), shipping("book"))(ctx))
				}).Retain(parentRetention))
				s.must(c.start(s))
				s.wantRecurring(false)

				time.Sleep(2 * parentRetention)
				s.must(c.start(s))
				s.crash()
				s.wantRecurring(c.parks)
			})
		})
	}
}

func TestRunKnowsWhetherItIsARetryAfterTheEarlierOneHasExpired(t *testing.T) {
	for name, failure := range map[string]error{"completed": nil, "failed": errRefused} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				secondStart := time.Now().Add(time.Minute)
				s.serve(keptParcel(), recurring.Handle(func(ctx flow, _ void) (void, error) {
					if ctx.Now().Before(secondStart) {
						return void{}, errors.Join(errorOf(shipping("book")(ctx)), failure)
					}
					return void{}, errorOf(afterPause(2*parentRetention, doNothing, shipping("book"))(ctx))
				}).Retain(parentRetention))
				for range 2 {
					s.must(startRecurring(holdfast.OnConflict(holdfast.RejectIfOpen))(s))
					time.Sleep(time.Minute)
				}

				s.crash()
				time.Sleep(2 * parentRetention)
				s.wantRecurring(failure == nil)
			})
		})
	}
}

func TestPassThatARestoreRepeatsTakesTheChildOfTheLostOne(t *testing.T) {
	var began time.Time
	inTrade(t, func(ctx flow, _ void) (void, error) {
		if ctx.Now().After(began.Add(time.Minute)) {
			return void{}, errorOf(dispatch.Call(ctx, "period-2", 2))
		}
		if _, err := appraise.Call(ctx, 0); err != nil {
			return void{}, err
		}
		return order.Tail(ctx, ctx.ID(), void{})
	}, func(x *trade) {
		began = time.Now()
		x.loseAndRestore(1)
		x.wantEffects("dispatch 2")
		x.wantStatus(order, "1", "completed")
	})
}

func TestPassThatARestoreRepeatsCollectsItsSentChildDaysLater(t *testing.T) {
	var began time.Time
	inTrade(t, func(ctx flow, _ void) (void, error) {
		if ctx.Now().After(began.Add(time.Minute)) {
			dispatch.Send(ctx, "period-2", 2)
			return void{}, errors.Join(ctx.Sleep(pastRemoteChild), errorOf(dispatch.Call(ctx, "period-2", 2)))
		}
		if _, err := appraise.Call(ctx, 0); err != nil {
			return void{}, err
		}
		return order.Tail(ctx, ctx.ID(), void{})
	}, func(x *trade) {
		x.must(x.payments.stop())
		x.payments.app = holdfast.NewApp("payments", x.debits(), x.notes(), dispatch.Handle(func(ctx flow, _ int) (void, error) {
			return note.Call(ctx, "dispatch")
		}).Retain(2*pastRemoteChild))
		x.openPayments()

		began = time.Now()
		x.loseAndRestore(1)
		time.Sleep(pastRemoteChild)
		x.wantEffects("dispatch")
		x.wantStatus(order, "1", "completed")
	})
}

// lossyHost says that its log has lost frames.
type lossyHost struct{ host.Host }

func (h lossyHost) Log() host.Log { return lossyLog{h.Host.Log()} }

func (h lossyHost) Files() host.Files { return host.FilesOf(h.Host) }

type lossyLog struct{ host.Log }

func (lossyLog) Losses() []string { return []string{"failover"} }

func TestRecentRemoteChildParksNoPassAfterLostFrames(t *testing.T) {
	inSite(t, func(s *site) {
		other := &site{T: s.T, store: memory.New(memory.Config{Identity: host.Identity{Partitions: 4}})}
		other.serve(keptParcel())
		s.serve(careless.Handle(inTwoPasses(afterPause(time.Hour, sendBook, doNothing), shipping("book"))),
			holdfast.Remote("shipping", other.server.Client(), parcel))
		s.must(errorOf(careless.Submit(s.c, "1", 0)))

		time.Sleep(time.Minute)
		s.wrap = func(data host.Host) host.Host { return lossyHost{data} }
		s.crash()
		time.Sleep(2 * time.Hour)
		if status, err := careless.Status(s.c, "1"); err != nil || status.Status != "completed" {
			s.Errorf("got %+v and %v, want a completed run", status, err)
		}
	})
}
