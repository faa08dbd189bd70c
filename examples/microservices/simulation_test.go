//go:build integration

package main

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/examples/microservices/orders"
	"github.com/holdfast-io/holdfast/examples/microservices/payments"
	"github.com/holdfast-io/holdfast/examples/microservices/shipping"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: an order is paid and shipped once, or neither. Method: one test for both forms of the shop, in worlds with all
// faults. Some orders are declined, some lack an address, and some are cancelled at a random moment.

func TestThreeApplicationsSurviveAllFaults(t *testing.T) {
	fulltest.Slow(t, "runs many worlds")
	unused := holdfast.Dial("http://127.0.0.1:1") // a simulation never dials
	holdfasttest.Run(t, orders.App(unused, unused), placeOrders,
		holdfasttest.Remotes(payments.App(), shipping.App()), holdfasttest.AllFaults(), holdfasttest.Seeds(fulltest.Count(8, 30)))
}

func TestMonolithSurvivesAllFaults(t *testing.T) {
	fulltest.Slow(t, "runs many worlds")
	holdfasttest.Run(t, orders.Monolith(), placeOrders, holdfasttest.AllFaults(), holdfasttest.Seeds(fulltest.Count(8, 30)))
}

func placeOrders(w *holdfasttest.World) {
	const buyers, ordersOfEach = 3, 5
	for buyer := range buyers {
		name := customer(buyer)
		var want books
		w.Do(func(c *holdfast.ClientContext) {
			c = w.UntilAnswered(c)
			if _, err := payments.Deposit.Call(c, name, openingCents); err != nil {
				w.Fatalf("deposit for %s: %v", name, err)
			}
			for n := buyer * ordersOfEach; n < (buyer+1)*ordersOfEach; n++ {
				want = want.add(placeOrder(w, c, name, n))
			}
		})

		w.Finally(name+" has paid for each parcel once", func(s holdfasttest.State) bool {
			got, err := shop{payments: s.ClientContext, shipping: s.ClientContext}.booksOf(name)
			return err == nil && got == want
		})
	}
}

// placeOrder runs an order, and returns its effect on the customer's books.
func placeOrder(w *holdfasttest.World, c *holdfast.ClientContext, name string, n int) books {
	p, want := purchase(n)
	p.Customer = name
	run, err := orders.Order.Submit(c, fmt.Sprint(n), p)
	if err != nil {
		w.Fatalf("place order %d: %v", n, err)
	}

	cancels := n%2 == 0
	if cancels {
		w.Sleep(c, time.Duration(w.Rand().IntN(10_000))*time.Microsecond)
		if err := orders.Order.Cancel(c, run.ID); err != nil && !errors.Is(err, holdfast.ErrConflict) { // it may have ended
			w.Fatalf("cancel order %d: %v", n, err)
		}
	}

	_, err = run.Await(c)
	wasCancelled := cancels && errors.Is(err, holdfast.ErrCancelled)
	if !wasCancelled && !errors.Is(err, want) {
		w.Fatalf("order %d: got the error %v, want %v", n, err, want)
	}
	if err != nil {
		return books{}
	}
	return books{p.Cents, 1}
}
