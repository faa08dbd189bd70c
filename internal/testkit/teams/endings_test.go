//go:build integration && unix

package teams

import (
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast"
)

// This file has the scenarios in which a parent or a child is stopped, and those in which a run has several parents.

// placeUntilPacked places an order, and waits until its shipment waits for a scan.
func (s *stage) placeUntilPacked() {
	s.place()
	s.wantDepot("packed book")
}

func (s *stage) wantRecall() {
	s.wantShipment("cancelled")
	s.wantDepot("packed book, recalled")
}

// wantDelivery shows that nothing has stopped the shipment.
func (s *stage) wantDelivery() {
	s.scan("delivered")
	s.wantShipment("completed: book delivered")
	s.wantDepot("packed book, delivered")
}

var endingScenarios = []scenario{{
	name:  "a cancelled order cancels its shipment, and refunds",
	order: payAndShip,
	play: func(s *stage) {
		s.placeUntilPacked()
		s.must(order.Cancel(s.orders(), s.id))
		s.wantOrder("cancelled")
		s.wantRecall()
		s.wantAccount("charge, refund")
	},
}, {
	name:  "a terminated order cancels its shipment, and refunds nothing",
	order: payAndShip,
	play: func(s *stage) {
		s.placeUntilPacked()
		s.must(order.Terminate(s.orders(), s.id))
		s.wantOrder("terminated")
		s.wantRecall()
		s.wantAccount("charge")
	},
}, {
	name:  "a compensation waits for the end of the cancelled shipment",
	needs: exactTime,
	order: func(ctx flow, t ticket) (string, error) {
		ctx.OnFailure(func(ctx flow) error { return errorOf(depots.enter.Call(ctx, t.ID, "written off")) })
		return ship(ctx, t)
	},
	play: func(s *stage) {
		s.placeUntilPacked()
		s.must(shipment.Pause(s.shipping(), s.id))
		s.must(order.Cancel(s.orders(), s.id))
		s.sleep(10 * time.Second)

		s.must(shipment.Resume(s.shipping(), s.id))
		s.wantOrder("cancelled")
		s.wantDepot("packed book, recalled, written off")
	},
}, {
	name:  "a timeout cancels the shipment",
	needs: exactTime,
	order: func(ctx flow, t ticket) (string, error) {
		scope, stop := ctx.WithTimeout(time.Minute)
		defer stop()
		return ship(scope, t)
	},
	play: func(s *stage) {
		s.place()
		s.wantOrder("failed: deadline_exceeded")
		s.wantRecall()
	},
}, {
	name: "a stopped scope cancels the shipment while its order continues",
	order: func(ctx flow, t ticket) (string, error) {
		scope, stop := ctx.WithCancel()
		shipped := shipment.Start(scope, t.ID, oneScan)
		if err := hold(ctx); err != nil {
			return "", err
		}
		stop()
		return codeOf(errorOf(shipped.Await(ctx))), hold(ctx)
	},
	play: func(s *stage) {
		s.placeUntilPacked()
		s.proceed()
		s.wantRecall()
		s.proceed()
		s.wantOrder("completed: cancelled")
	},
}, {
	name: "an order that returns cancels the shipment that it has not awaited",
	order: func(ctx flow, t ticket) (string, error) {
		shipment.Start(ctx, t.ID, oneScan)
		return "", hold(ctx)
	},
	play: func(s *stage) {
		s.placeUntilPacked()
		s.proceed()
		s.wantOrder("completed")
		s.wantRecall()
	},
}, {
	name: "a cancellation follows a start of the same turn",
	order: func(ctx flow, t ticket) (string, error) {
		shipment.Start(ctx, t.ID, oneScan)
		return "", errorOf(diaries.list.Call(ctx, t.ID, holdfast.None))
	},
	play: func(s *stage) {
		s.place()
		s.wantOrder("completed")
		s.wantRecall()
	},
}, {
	name:  "an abandoned shipment outlives its cancelled order",
	order: func(ctx flow, t ticket) (string, error) { return shipment.Call(ctx, t.ID, oneScan, abandon) },
	play: func(s *stage) {
		s.placeUntilPacked()
		s.must(order.Cancel(s.orders(), s.id))
		s.wantOrder("cancelled")
		s.linger()
		s.wantDelivery()
	},
}, {
	name: "an order waits for a shipment with WaitForChild",
	order: func(ctx flow, t ticket) (string, error) {
		shipment.Start(ctx, t.ID, oneScan, holdfast.OnParentClose(holdfast.WaitForChild))
		return "", nil
	},
	play: func(s *stage) {
		s.placeUntilPacked()
		s.linger()
		s.wantOrder("running")
		s.wantDelivery()
		s.wantOrder("completed")
	},
}, {
	name: "the refused start of an abandoned shipment is a dead letter",
	order: func(ctx flow, t ticket) (string, error) {
		shipment.Start(ctx, t.ID, oneScan, abandon)
		return "", nil
	},
	play: func(s *stage) {
		ends("completed", "", s.shipFirstUntil("completed"))(s)
		s.wantLetters(1)
	},
}, {
	name:  "a shipment that its team cancels is refunded",
	order: payAndShip,
	play: func(s *stage) {
		s.placeUntilPacked()
		s.must(shipment.Cancel(s.shipping(), s.id))
		s.wantOrder("failed: cancelled")
		s.wantRecall()
		s.wantAccount("charge, refund")
	},
}, {
	name:  "a shipment that its team terminates is refunded",
	order: payAndShip,
	play: func(s *stage) {
		s.placeUntilPacked()
		s.must(shipment.Terminate(s.shipping(), s.id))
		s.wantOrder("failed: cancelled")
		s.wantAccount("charge, refund")
	},
}, {
	name:  "a shipment that its team replaces is refunded",
	order: payAndShip,
	play: func(s *stage) {
		s.placeUntilPacked()
		s.must(errorOf(shipment.Call(s.shipping(), s.id, parcel{Item: "other"}, holdfast.OnConflict(holdfast.Replace))))
		s.wantOrder("failed: cancelled")
		s.wantAccount("charge, refund")
		s.wantDepot("packed book, packed other")
	},
}}

// linger gives a wrong request the time to arrive. Only virtual time makes sure of that.
func (s *stage) linger() { s.sleep(10 * s.pauseMax) }

// share lets each order join the shipment, and then scan it. The depot thereby shows that the order has joined.
func share(ctx flow, t ticket) (string, error) {
	shipped := shipment.Start(ctx, t.ID, sharedParcel)
	shipment.scan.Send(ctx, t.ID, fmt.Sprint(t.Number))
	return shipped.Await(ctx)
}

var sharedParcel = parcel{Item: "book", Scans: 3}

func (s *stage) placeTwo() {
	s.placeNumber(0)
	s.wantDepot("packed book, 0")
	s.placeNumber(1)
	s.wantDepot("packed book, 0, 1")
}

// joinStranger lets an order join a run that a client of shipping has started.
func (s *stage) joinStranger() {
	s.must(errorOf(shipment.Submit(s.shipping(), s.id, sharedParcel)))
	s.scan("stranger")
	s.wantDepot("packed book, stranger")
	s.place()
	s.wantDepot("packed book, stranger, 0")
}

var parentScenarios = []scenario{{
	name:  "two orders get the result of one shipment",
	order: share,
	play: func(s *stage) {
		s.placeTwo()
		s.scan("delivered")
		s.wantOrderNumber(0, "completed: book 0 1 delivered")
		s.wantOrderNumber(1, "completed: book 0 1 delivered")
		s.wantDepot("packed book, 0, 1, delivered")
	},
}, {
	name:  "an order that has only joined cannot cancel the shipment",
	order: share,
	play: func(s *stage) {
		s.placeTwo()
		s.must(order.Cancel(s.orders(), s.orderID(1)))
		s.wantOrderNumber(1, "cancelled")
		s.linger()

		s.scan("delivered")
		s.wantOrderNumber(0, "completed: book 0 1 delivered")
		s.wantDepot("packed book, 0, 1, delivered")
	},
}, {
	name:  "the order that began a shipment cancels it for both",
	order: share,
	play: func(s *stage) {
		s.placeTwo()
		s.must(order.Cancel(s.orders(), s.id))
		s.wantOrderNumber(0, "cancelled")
		s.wantOrderNumber(1, "failed: cancelled")
		s.wantDepot("packed book, 0, 1, recalled")
	},
}, {
	name:  "a cancelled order spares the run of a stranger",
	order: share,
	play: func(s *stage) {
		s.joinStranger()
		s.must(order.Cancel(s.orders(), s.id))
		s.wantOrder("cancelled")
		s.linger()

		s.scan("delivered")
		s.wantShipment("completed: book stranger 0 delivered")
		s.wantDepot("packed book, stranger, 0, delivered")
	},
}, {
	name:  "a second order gets the result of a stranger's run that the first has left",
	order: share,
	play: func(s *stage) {
		s.joinStranger()
		s.must(order.Cancel(s.orders(), s.id))
		s.wantOrder("cancelled")
		s.linger()

		s.placeNumber(1)
		s.wantOrderNumber(1, "completed: book stranger 0 1")
		s.wantDepot("packed book, stranger, 0, 1")
	},
}, {
	name: "a later order gets the old result, or a conflict for another parcel",
	order: func(ctx flow, t ticket) (string, error) {
		return shipment.Call(ctx, t.ID, parcel{Item: []string{"book", "book", "lamp"}[t.Number]})
	},
	play: func(s *stage) {
		for number, want := range []string{"completed: book", "completed: book", "failed: conflict"} {
			s.placeNumber(number)
			s.wantOrderNumber(number, want)
		}
		s.wantDepot("packed book")
	},
}, {
	name: "a conflict with a stranger's run spoils no order with the right parcel",
	order: func(ctx flow, t ticket) (string, error) {
		return shipment.Call(ctx, t.ID, parcel{Item: []string{"lamp", "first"}[t.Number], Scans: 1})
	},
	play: func(s *stage) {
		depot := s.shipFirstUntil("completed")
		ends("failed: conflict", "", depot)(s)
		s.placeNumber(1)
		s.wantOrderNumber(1, "completed: first delivered")
	},
}}
