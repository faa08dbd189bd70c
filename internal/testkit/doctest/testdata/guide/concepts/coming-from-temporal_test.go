package main

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"

	"snippets/check"
)

// bank charges once for each key, and loses the response to each first request.
type bank map[string]int

func (b bank) charge(_ context.Context, key string, p Payment) (string, error) {
	if p.Card == "expired" {
		return "", ErrDeclined
	}
	if _, known := b[key]; !known {
		b[key] = p.Cents
		return "", errors.New("connection reset")
	}
	return "receipt", nil
}

func (b bank) total() (cents int) {
	for _, charged := range b {
		cents += charged
	}
	return cents
}

func TestInvoiceIsPaidOnceAfterADecline(t *testing.T) {
	charges := bank{}
	holdfasttest.Once(t, app(Partners{Charge: charges.charge}), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		if _, err := payInvoice(c, "i-1", Payment{Card: "expired", Cents: 500}); !errors.Is(err, ErrDeclined) {
			t.Fatalf("got %v, want a decline", err)
		}
		for range 2 {
			_, err := payInvoice(c, "i-1", Payment{Card: "visa", Cents: 500})
			check.NoError(t, err)
			w.Sleep(c, 30*24*time.Hour)
		}
		if _, err := payInvoice(c, "i-1", Payment{Card: "another", Cents: 500}); !errors.Is(err, holdfast.ErrConflict) {
			t.Errorf("a second card: got %v, want a conflict", err)
		}
		if got := charges.total(); got != 500 {
			t.Errorf("got charges of %d, want 500", got)
		}
	})
}

func TestRestartedPaymentChargesOnce(t *testing.T) {
	charges := bank{}
	holdfasttest.Once(t, app(Partners{Charge: charges.charge}), func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		_, err := payInvoice(c, "i-1", Payment{Card: "visa", Cents: 500})
		check.NoError(t, err)

		check.NoError(t, Pay.RestartWith(c, "i-1", holdfast.RestartOptions{Force: true}))
		if _, err := Pay.Result(c, "i-1"); err != nil || charges.total() != 500 {
			t.Errorf("got %v and charges of %d, want 500", err, charges.total())
		}
	})
}

func TestCancelledPaymentReportsItsCharge(t *testing.T) {
	charges := bank{}
	holdfasttest.Once(t, app(Partners{Charge: charges.charge}), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		if completed := check.CancelEverywhere(t, w, c, Pay, Payment{Card: "visa", Cents: 1}); completed != charges.total() {
			t.Errorf("got %d completed runs for %d charges", completed, charges.total())
		}
	})
}

func TestReconcilerAppliesTheLastChangeOfEachBurst(t *testing.T) {
	var applied []int
	apply := func(_ context.Context, c Change) error {
		applied = append(applied, c.Size)
		if c.Size == 3 {
			return holdfast.ErrInvalidArgument
		}
		return nil
	}
	holdfasttest.Once(t, app(Partners{Apply: apply}), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		for size := 1; size <= 6; size++ {
			check.NoError(t, resize(c, "eu", size))
			w.Sleep(c, time.Second)
			if size%3 == 0 {
				w.Sleep(c, time.Minute)
			}
		}
		if want := []int{3, 6}; !slices.Equal(applied, want) {
			t.Errorf("got %v, want %v", applied, want)
		}
	})
}

// The changes never pause for five seconds, so only the limit of a minute ends a burst.
func TestReconcilerKeepsUpWithEndlessChanges(t *testing.T) {
	var applied []int
	apply := func(_ context.Context, c Change) error {
		applied = append(applied, c.Size)
		return nil
	}
	holdfasttest.Once(t, app(Partners{Apply: apply}), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		for size := 1; size <= 150; size++ {
			check.NoError(t, resize(c, "eu", size))
			w.Sleep(c, time.Second)
		}
		w.Sleep(c, time.Minute)
		if len(applied) != 3 || applied[2] != 150 {
			t.Errorf("got %v, want three changes that end with 150", applied)
		}
	})
}

func TestCustomerIsBilledEachNightExceptInAPause(t *testing.T) {
	charges := bank{}
	holdfasttest.Once(t, app(Partners{Charge: charges.charge}), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		check.NoError(t, subscribe(c, "acme", "Europe/Berlin", Payment{Card: "visa", Cents: 100}))
		w.Sleep(c, 3*24*time.Hour)
		check.NoError(t, Bill.PauseSchedule(c, "acme"))
		w.Sleep(c, 2*24*time.Hour)
		check.NoError(t, Bill.ResumeSchedule(c, "acme"))
		w.Sleep(c, 24*time.Hour)

		if got := charges.total(); got != 400 {
			t.Errorf("got charges of %d, want 400", got)
		}
	}, holdfasttest.StartAt(time.Date(2027, 3, 1, 12, 0, 0, 0, time.UTC)))
}
