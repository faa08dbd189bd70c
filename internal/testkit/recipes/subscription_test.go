//go:build integration

package recipes

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

type Subscription struct {
	Customer string
	Began    time.Time
	Paid     int // months
}

type Period struct{ Customer, Key string }

var (
	Subscribe = holdfast.NewLoop[Subscription]("subscribe")
	Collect   = holdfast.NewActivity[Period, holdfast.Void]("collect")
	Deliver   = holdfast.NewActivity[Period, holdfast.Void]("deliver")
)

func subscribe(ctx *holdfast.WorkflowContext, s *Subscription) (done bool, err error) {
	due := s.Began.UTC().AddDate(0, s.Paid, 0) // early in March for February 31
	if err := ctx.Until(due); err != nil {
		return false, err
	}
	period := Period{Customer: s.Customer, Key: ctx.ID() + "/" + due.Format(time.DateOnly)}

	ctx = ctx.WithoutCancel() // a period that has begun is paid and delivered
	if _, err := Collect.Call(ctx, period); err != nil {
		return false, err
	}
	if _, err := Deliver.Call(ctx, period); err != nil {
		return false, err
	}
	s.Paid++
	return false, nil
}

var errDeclined = holdfast.NewError("declined", holdfast.Denied)

// subscriber has the partners of a subscription that begins on the first day of virtual time.
type subscriber struct{ bank, carrier *partner }

var firstPeriod = Subscription{Customer: "ada", Began: time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)}

func (b subscriber) app() *holdfast.App {
	return holdfast.NewApp("subscriptions", Subscribe.Handle(subscribe),
		Collect.Handle(func(ctx context.Context, p Period) (holdfast.Void, error) { return b.bank.do(ctx, p.Key) }),
		Deliver.Handle(func(ctx context.Context, p Period) (holdfast.Void, error) { return b.carrier.do(ctx, p.Key) }))
}

// wantMonths checks that exactly the first months are paid and delivered.
func (b subscriber) wantMonths(t *testing.T, months int) {
	t.Helper()
	want := []string{"ada/2000-01-01", "ada/2000-02-01", "ada/2000-03-01", "ada/2000-04-01"}[:months]
	if paid, sent := b.bank.standing(), b.carrier.standing(); !slices.Equal(paid, want) || !slices.Equal(sent, want) {
		t.Fatalf("got the payments %v and the deliveries %v, want %v", paid, sent, want)
	}
}

func TestSubscriptionBillsEachMonthOnceThroughARepairARestoreAndACancellation(t *testing.T) {
	b := subscriber{newPartner(), newPartner()}
	inSite(t, b.app(), func(s *site) {
		_, err := Subscribe.Submit(s.c, "ada", firstPeriod)
		must(s, err)
		time.Sleep(time.Minute)
		backup := s.backUp()

		b.bank.refuse(errDeclined, nil)
		s.skipTo(time.March, time.Minute)
		if _, err := Subscribe.Result(s.c, "ada"); !errors.Is(err, errDeclined) {
			s.Fatalf("got %v, want the declined card", err)
		}
		b.wantMonths(s.T, 1)

		b.bank.refuse(nil, nil)
		must(s, Subscribe.RestartFrom(s.c, "ada", holdfast.FailedStep))
		time.Sleep(time.Minute)
		b.wantMonths(s.T, 3)

		s.restore(backup)
		time.Sleep(time.Minute)
		b.wantMonths(s.T, 3)
		if got := b.bank.repeated(); got != 2 {
			s.Errorf("the bank has seen %d repeats, want those of February and March", got)
		}

		// The bank has taken April's payment, and has not answered yet.
		s.skipTo(time.April, time.Second)
		must(s, Subscribe.Cancel(s.c, "ada"))
		if _, err := Subscribe.Result(s.c, "ada"); !errors.Is(err, holdfast.ErrCancelled) {
			s.Fatalf("got %v, want a cancellation", err)
		}
		b.wantMonths(s.T, 4)
	})
}

func TestSubscriptionBillsEachMonthOnceThroughCrashes(t *testing.T) {
	pay := func(ctx context.Context, p Period) (holdfast.Void, error) {
		_, err := increment.Call(holdfast.ClientFrom(ctx), p.Customer, holdfast.None, holdfast.IdempotencyKey(p.Key))
		return holdfast.None, err
	}
	app := holdfast.NewApp("subscriptions", Subscribe.Handle(subscribe), Collect.Handle(pay),
		Deliver.Handle(func(context.Context, Period) (holdfast.Void, error) { return holdfast.None, nil }), counting)

	withFaults(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		_, err := Subscribe.Submit(c, "ada", Subscription{Customer: "ada", Began: w.Now().AddDate(0, 0, -75)})
		must(w, err)
		w.Sleep(c, time.Hour)
		must(w, Subscribe.Cancel(c, "ada"))
		wantCount(w, c, "ada", 3)
	})
}
