//go:build integration

package runs

import (
	"errors"
	"fmt"

	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

func paymentsOf(root *script.Node) (payments []*script.Node) {
	for _, n := range root.All() {
		switch n.Op {
		case "charge", "swipe", "withdraw", "levy", "subcontract":
			payments = append(payments, n)
		}
	}
	return payments
}

// timesOf counts the records of an event about the item of a node.
func (t *trial) timesOf(e event, n *script.Node) (times int) {
	for _, r := range t.all(e) {
		if r.Key == itemOf(n) {
			times++
		}
	}
	return times
}

func judgeCancelledBooks(t *trial) error {
	want, hasEnded := map[string]int{"completed": 1, "cancelled": 0}[t.status]
	if !hasEnded {
		return fmt.Errorf("the order is %s, with the error %s", t.status, fmt.Sprint(t.err))
	}
	for _, n := range paymentsOf(t.root) {
		charges, refunds := t.timesOf(charged, n), t.timesOf(refunded, n)
		if charges > 1 || charges-refunds != want {
			return fmt.Errorf("the order is %s, and line %d has %d charges and %d refunds", t.status, n.Line, charges, refunds)
		}
	}
	return nil
}

func judgeGrace(t *trial) error {
	for _, n := range paymentsOf(t.root) {
		if attempts, charges := t.timesOf(attempted, n), t.timesOf(charged, n); attempts > charges {
			return fmt.Errorf("line %d has %d attempts and %d charges", n.Line, attempts, charges)
		}
	}
	return nil
}

func judgeReady(t *trial) error {
	if t.timesOf(hintOverlooked, t.root) > 0 {
		return errors.New("the order has not seen the signal that was waiting")
	}
	if t.timesOf(timerMisread, t.root) > 0 {
		return errors.New("the order has seen a timer fire an hour early")
	}
	return nil
}

func judgeHandover(t *trial) error {
	if t.timesOf(handedOverLate, t.root) > 0 && len(paymentsOf(t.root)) > 0 && t.status != "cancelled" {
		return fmt.Errorf("the order has handed over after its cancellation, and is %s", t.status)
	}
	return nil
}

func judgeQuote(t *trial) error {
	if t.timesOf(quoteMisread, t.root) > 0 {
		return errors.New("the order has taken its cancellation for a missing quote")
	}
	return nil
}

func judgeLibraryContext(t *trial) error {
	want := 0
	if t.status == "cancelled" {
		want = t.timesOf(orderOpened, t.root)
	}
	if got := t.timesOf(orderUndone, t.root); got != want {
		return fmt.Errorf("the order is %s, and was undone %d times", t.status, got)
	}
	return nil
}
