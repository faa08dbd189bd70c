package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// mockPayments records its calls.
type mockPayments struct{ calls, keys []string }

func (m *mockPayments) Charge(ctx context.Context, key string, p Payment) error {
	m.calls = append(m.calls, fmt.Sprint("charge ", holdfast.HeaderFrom(ctx, "tenant"), " ", p.Cents))
	m.keys = append(m.keys, key)
	return nil
}

func (m *mockPayments) Refund(ctx context.Context, _ string, p Payment) error {
	m.calls = append(m.calls, fmt.Sprint("refund ", holdfast.HeaderFrom(ctx, "tenant"), " ", p.Cents))
	return nil
}

func TestOrderIsShippedOrRefunded(t *testing.T) {
	errNoStock := holdfast.NewError("no_stock", holdfast.Conflict)
	charged := []string{"charge acme 500"}
	refunded := []string{"charge acme 500", "refund acme 500"}
	for _, test := range []struct {
		name           string
		confirms       bool
		shipping, want error
		calls          []string
	}{
		{name: "a confirmed order is shipped", confirms: true, calls: charged},
		{name: "a failed shipment is refunded", confirms: true, shipping: errNoStock, want: errNoStock, calls: refunded},
		{name: "a forgotten order is refunded", want: holdfast.ErrDeadline, calls: refunded},
	} {
		t.Run(test.name, func(t *testing.T) {
			payments := new(mockPayments)
			shop := &Shop{Payments: payments}
			fakeShip := Ship.Handle(func(*holdfast.WorkflowContext, string) (string, error) { return "parcel", test.shipping })
			holdfasttest.Once(t, shop.App(), func(w *holdfasttest.World, c *holdfast.ClientContext) {
				_, err := Order.Submit(c, "1", Purchase{Item: "tea", Cents: 500}, holdfast.Header("tenant", "acme"))
				if err == nil && test.confirms {
					err = Confirm.Submit(c, "1", holdfast.Void{})
				}
				if err != nil {
					t.Fatal(err)
				}
				w.Sleep(c, confirmWithin)
				if _, err := Order.Result(c, "1"); !errors.Is(err, test.want) || !slices.Equal(payments.calls, test.calls) {
					t.Errorf("got %v after %q, want %v after %q", err, payments.calls, test.want, test.calls)
				}
			}, holdfasttest.Fakes(fakeShip))
		})
	}
}

func TestRetriedChargeHasTheSameKey(t *testing.T) {
	payments := new(mockPayments)
	shop := &Shop{Payments: payments}
	first := holdfasttest.ActivityContext(t.Context())
	for _, ctx := range []context.Context{first, holdfasttest.ActivityContext(first)} {
		if _, err := shop.charge(ctx, Payment{Order: "1", Cents: 500}); err != nil {
			t.Fatal(err)
		}
	}
	if keys := payments.keys; keys[0] == "" || keys[0] != keys[1] {
		t.Errorf("got the keys %q, want one key twice", keys)
	}
}

func TestRestartedOrderPaysAgainAndKeepsItsShipment(t *testing.T) {
	var charges []Payment
	charge := Charge.Handle(func(_ context.Context, p Payment) (holdfast.Void, error) {
		charges = append(charges, p)
		return holdfast.Void{}, nil
	})
	slowShip := Ship.Handle(func(ctx *holdfast.WorkflowContext, _ string) (string, error) {
		return "parcel", ctx.WithoutCancel().Sleep(time.Hour) // the parcel has left
	})

	shop := &Shop{Payments: new(mockPayments)}
	holdfasttest.Once(t, shop.App(), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		_, placed := Order.Submit(c, "1", Purchase{Item: "tea", Cents: 500})
		w.Sleep(c, confirmWithin+time.Hour)
		restarted := Order.RestartWith(c, "1", holdfast.RestartOptions{Force: true})
		confirmed := Confirm.Submit(c, "1", holdfast.Void{})
		w.Sleep(c, time.Minute)
		if err := errors.Join(placed, restarted, confirmed, Order.Cancel(c, "1")); err != nil {
			t.Fatal(err)
		}

		if _, err := Order.Result(c, "1"); err != nil || len(charges) != 2 || charges[0] == charges[1] {
			t.Errorf("got %v after the charges %v, want a parcel and two different charges", err, charges)
		}
	}, holdfasttest.Fakes(charge, slowShip))
}

func TestNegativePriceIsRefused(t *testing.T) {
	payments := new(mockPayments)
	holdfasttest.Once(t, (&Shop{Payments: payments}).App(), func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		if _, err := Order.Call(c, "1", Purchase{Item: "tea", Cents: -500}); !errors.Is(err, holdfast.ErrInvalidArgument) || payments.calls != nil {
			t.Errorf("got %v after %q, want a refusal", err, payments.calls)
		}
	})
}

// reluctantPayments declines its first refund.
type reluctantPayments struct {
	mockPayments
	refunds int
}

func (r *reluctantPayments) Refund(context.Context, string, Payment) error {
	r.refunds++
	if r.refunds == 1 {
		return ErrDeclined
	}
	return nil
}

func TestDeclinedRefundIsRepeated(t *testing.T) {
	payments := new(reluctantPayments)
	holdfasttest.Once(t, (&Shop{Payments: payments}).App(), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		if _, err := Order.Submit(c, "1", Purchase{Item: "tea", Cents: 500}); err != nil {
			t.Fatal(err)
		}
		w.Sleep(c, confirmWithin+time.Hour)

		if payments.refunds != 2 {
			t.Errorf("got %d requests for the refund, want a second one after the decline", payments.refunds)
		}
	})
}
