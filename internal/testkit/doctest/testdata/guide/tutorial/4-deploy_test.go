package main

import (
	"errors"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"

	"snippets/check"
)

func TestOrderIsChargedAfterAMinuteAndRefundedIfCancelled(t *testing.T) {
	for after, charges := range map[time.Duration]int{59 * time.Second: 0, 61 * time.Second: 1} {
		payments.Clear()
		holdfasttest.Once(t, app(), func(w *holdfasttest.World, c *holdfast.ClientContext) {
			_, err := Restock.Call(c, "tea", 5)
			check.NoError(t, err)
			run, err := Orders.Submit(c, "o-1", Order{"tea", 450})
			check.NoError(t, err)

			w.Sleep(c, after)
			if got := paidCents(); got != 450*charges {
				t.Errorf("after %v: got %d cents, want %d", after, got, 450*charges)
			}

			check.NoError(t, Orders.Cancel(c, "o-1"))
			_, err = run.Await(c)
			if left, _ := Left.Call(c, "tea", holdfast.None); !errors.Is(err, holdfast.ErrCancelled) || left != 5 || paidCents() != 0 {
				t.Errorf("after %v: got %v, %d teas and %d cents; want all undone", after, err, left, paidCents())
			}
		})
	}
}

func paidCents() (sum int) {
	for _, cents := range payments.Range {
		sum += cents.(int)
	}
	return sum
}
