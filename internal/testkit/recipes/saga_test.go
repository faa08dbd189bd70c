//go:build integration

package recipes

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

var (
	Order  = holdfast.NewWorkflow[Payment, string]("order")
	Ship   = holdfast.NewWorkflow[Parcel, string]("ship")
	Charge = holdfast.NewActivity[Payment, holdfast.Void]("charge")
	Refund = holdfast.NewActivity[Payment, holdfast.Void]("refund")

	ErrNoStock = holdfast.NewError("no_stock", holdfast.Conflict)
)

type Payment struct {
	Order string
	Cents int
	Token string // names one charge and its refund; the workflow sets it
}

type Parcel struct{ Order, Token string }

func order(ctx *holdfast.WorkflowContext, p Payment) (parcel string, err error) {
	p.Token = ctx.NewID()
	ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error {
		_, err := Refund.Call(ctx, p)
		return err
	})
	if _, err := Charge.Call(ctx, p); err != nil {
		return "", err
	}
	return Ship.Call(ctx, "", Parcel{Order: p.Order, Token: p.Token})
}

var (
	Send   = holdfast.NewActivity[Parcel, holdfast.Void]("send")
	Recall = holdfast.NewActivity[Parcel, bool]("recall") // returns false if the parcel has left
)

func ship(ctx *holdfast.WorkflowContext, parcel Parcel) (string, error) {
	_, failure := Send.Call(ctx, parcel)
	if failure == nil {
		return parcel.Token, nil
	}

	ctx = ctx.WithoutCancel() // the carrier may have the parcel despite the error
	for {
		stopped, err := Recall.Call(ctx, parcel)
		if err == nil && stopped {
			return "", failure
		} else if err == nil {
			return parcel.Token, nil // too late: the order stays paid
		}
		if err := ctx.Sleep(time.Hour); err != nil { // only the carrier knows, so ask again
			return "", err
		}
	}
}

// inShop runs a test with an order that was submitted a second ago.
func inShop(t *testing.T, prepare func(bank, carrier *partner), test func(s *site, bank, carrier *partner)) {
	t.Helper()
	bank, carrier := newPartner(), newPartner()
	prepare(bank, carrier)
	app := holdfast.NewApp("shop", Order.Handle(order), Ship.Handle(ship),
		Charge.Handle(func(ctx context.Context, p Payment) (holdfast.Void, error) { return bank.do(ctx, p.Token) }),
		Refund.Handle(func(_ context.Context, p Payment) (holdfast.Void, error) { return holdfast.None, bank.undo(p.Token) }),
		Send.Handle(func(ctx context.Context, p Parcel) (holdfast.Void, error) { return carrier.do(ctx, p.Token) }),
		Recall.Handle(func(_ context.Context, p Parcel) (bool, error) { return true, carrier.undo(p.Token) }))

	inSite(t, app, func(s *site) {
		_, err := Order.Submit(s.c, "7", Payment{Order: "7", Cents: 500})
		must(s, err)
		time.Sleep(time.Second)
		test(s, bank, carrier)
	})
}

// wantOrder checks the outcome of the order, and that it has as many payments as parcels.
func wantOrder(s *site, bank, carrier *partner, want error, count int) {
	s.Helper()
	if _, err := Order.Result(s.c, "7"); !errors.Is(err, want) {
		s.Fatalf("got %v, want %v", err, want)
	}
	if paid, sent := bank.standing(), carrier.standing(); len(paid) != count || len(sent) != count {
		s.Fatalf("got the payments %v and the parcels %v, want %d of each", paid, sent, count)
	}
}

func TestOrderShipsOnceAfterARestoreToBeforeItsChild(t *testing.T) {
	inShop(t, func(_, _ *partner) {}, func(s *site, bank, carrier *partner) {
		backup := s.backUp()
		wantOrder(s, bank, carrier, nil, 1)

		s.restore(backup)
		wantOrder(s, bank, carrier, nil, 1)
		if got := carrier.repeated(); got != 1 {
			s.Errorf("the carrier has seen %d repeats, want that of the restored order", got)
		}
	})
}

func TestRefundedOrderStaysRefundedAfterARestoreAndShipsAfterARestart(t *testing.T) {
	inShop(t, func(_, carrier *partner) { carrier.refuse(ErrNoStock, nil) }, func(s *site, bank, carrier *partner) {
		backup := s.backUp()
		wantOrder(s, bank, carrier, ErrNoStock, 0)

		carrier.refuse(nil, nil)
		s.restore(backup)
		wantOrder(s, bank, carrier, errVoided, 0)

		must(s, Order.RestartWith(s.c, "7", holdfast.RestartOptions{From: holdfast.FailedStep, Force: true}))
		wantOrder(s, bank, carrier, nil, 1)
	})
}

func TestOrderWhoseRefundWasRepairedShipsAfterARestart(t *testing.T) {
	inShop(t, func(bank, carrier *partner) {
		bank.refuse(nil, holdfast.ErrDenied)
		carrier.refuse(ErrNoStock, nil)
	}, func(s *site, bank, carrier *partner) {
		if _, err := Order.Result(s.c, "7"); !errors.Is(err, ErrNoStock) || len(bank.standing()) != 1 {
			s.Fatalf("got %v and the payments %v, want a failed order that is paid", err, bank.standing())
		}

		bank.refuse(nil, nil)
		must(s, Order.RestartFrom(s.c, "7", holdfast.FailedStep))
		wantOrder(s, bank, carrier, ErrNoStock, 0)

		carrier.refuse(nil, nil)
		must(s, Order.RestartWith(s.c, "7", holdfast.RestartOptions{From: holdfast.FailedStep, Force: true}))
		wantOrder(s, bank, carrier, nil, 1)
	})
}
