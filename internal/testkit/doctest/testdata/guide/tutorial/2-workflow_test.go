package main

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"

	"snippets/check"
)

func TestOnlyCompletedOrdersTakeTeaAndMoney(t *testing.T) {
	payments.Clear()
	holdfasttest.Once(t, app(), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		if _, err := Orders.Call(c, "sold-out", Order{"tea", 450}); !errors.Is(err, ErrSoldOut) {
			t.Fatalf("got %v, want %v", err, ErrSoldOut)
		}
		_, err := Restock.Call(c, "tea", check.Runs)
		check.NoError(t, err)
		for n := range check.Runs {
			// Every second order still waits for its parcel when it is cancelled.
			delay := time.Duration(n%2*n) * time.Minute
			check.NoError(t, Packed.Submit(c, fmt.Sprint(n), "parcel", holdfast.After(delay)))
		}

		completed := check.CancelEverywhere(t, w, c, Orders, Order{"tea", 450})
		if left, err := Left.Call(c, "tea", holdfast.None); left != check.Runs-completed || err != nil {
			t.Errorf("got %d of %d teas after %d completed orders, %v", left, check.Runs, completed, err)
		}
		paid := 0
		for _, cents := range payments.Range {
			paid += cents.(int)
		}
		if paid != 450*completed {
			t.Errorf("got %d cents for %d completed orders", paid, completed)
		}
	})
}

func TestRestartedOrderMakesNoTea(t *testing.T) {
	holdfasttest.Once(t, app(), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		_, err := Restock.Call(c, "tea", 5)
		check.NoError(t, err)
		if _, err := Orders.Call(c, "o-3", Order{"tea", 999_999}); !errors.Is(err, ErrDeclined) {
			t.Fatalf("got %v, want %v", err, ErrDeclined)
		}

		check.NoError(t, Orders.RestartWith(c, "o-3", holdfast.RestartOptions{From: holdfast.FailedStep, Force: true}))
		w.Sleep(c, time.Minute)
		if left, err := Left.Call(c, "tea", holdfast.None); left != 5 {
			t.Errorf("got %d teas, %v; want 5", left, err)
		}
	})
}
