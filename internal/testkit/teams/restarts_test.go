//go:build integration && unix

package teams

import "github.com/holdfast-io/holdfast"

// This file has the scenarios in which an operator restarts an order or a shipment.

var withChildren = holdfast.RestartOptions{Force: true, RestartChildren: true}

func (s *stage) restartOrder(o holdfast.RestartOptions) {
	s.must(order.RestartWith(s.orders(), s.id, o))
}

// failAtClosedDepot lets the shipment of an order fail, and then removes the cause.
func (s *stage) failAtClosedDepot() {
	s.must(errorOf(depots.setClosed.Call(s.shipping(), s.id, true)))
	s.place()
	s.wantOrder("failed: closed")
	s.must(errorOf(depots.setClosed.Call(s.shipping(), s.id, false)))
}

func (s *stage) cancelAtShipping() {
	s.placeUntilPacked()
	s.must(shipment.Cancel(s.shipping(), s.id))
	s.wantOrder("failed: cancelled")
	s.wantRecall()
}

// noteAndShip shows each of its runs in the diary.
func noteAndShip(ctx flow, t ticket) (string, error) {
	result, err := ship(ctx, t)
	diaries.enter.Send(ctx, t.ID, codeOf(err))
	return result, err
}

var restartScenarios = []scenario{{
	name:  "a restart cancels an open shipment, and starts it over",
	order: ship,
	play: func(s *stage) {
		s.placeUntilPacked()
		s.restartOrder(holdfast.RestartOptions{Force: true})
		s.wantDepot("packed book, recalled, packed book")
		s.scan("delivered")
		s.wantOrder("completed: book delivered")
		s.wantDepot("packed book, recalled, packed book, delivered")
	},
}, {
	name:  "a restarted order owns the shipment that it has started over",
	order: ship,
	play: func(s *stage) {
		s.placeUntilPacked()
		s.restartOrder(holdfast.RestartOptions{Force: true})
		s.wantDepot("packed book, recalled, packed book")
		s.must(order.Cancel(s.orders(), s.id))
		s.wantOrder("cancelled")
		s.wantDepot("packed book, recalled, packed book, recalled")
	},
}, {
	name:  "a restart keeps a completed shipment",
	order: noteAndShip,
	play: func(s *stage) {
		s.placeUntilPacked()
		s.wantDelivery()
		s.wantOrder("completed: book delivered")

		s.restartOrder(withChildren)
		s.wantDiary("ok, ok")
		s.wantOrder("completed: book delivered")
	},
}, {
	name: "a restart repeats a shipment and a charge that were undone",
	order: func(ctx flow, t ticket) (string, error) {
		if err := pay(ctx, t); err != nil {
			return "", err
		}
		ctx.OnFailure(func(ctx flow) error { return errorOf(depots.enter.Call(ctx, t.ID, "returned")) })
		result, err := shipment.Call(ctx, t.ID, parcel{Item: "book"})
		if err != nil {
			return "", err
		}
		return result, errorOf(diaries.enter.Call(ctx, t.ID, "sold"))
	},
	play: func(s *stage) {
		s.must(errorOf(diaries.setClosed.Call(s.orders(), s.id, true)))
		ends("failed: closed", "charge, refund", "packed book, returned")(s)
		s.must(errorOf(diaries.setClosed.Call(s.orders(), s.id, false)))

		s.restartOrder(holdfast.RestartOptions{Force: true})
		s.wantOrder("completed: book")
		s.wantAccount("charge, refund, charge")
		s.wantDepot("packed book, returned, packed book")
		s.wantDiary("sold")
	},
}, {
	name: "a restart from the failed step repeats only the refused call",
	order: func(ctx flow, t ticket) (string, error) {
		if _, err := depots.enter.Call(ctx, t.ID, "reserved"); err != nil {
			return "", err
		}
		return "", errorOf(accounts.enter.Call(ctx, t.ID, "charge"))
	},
	play: func(s *stage) {
		s.must(errorOf(accounts.setClosed.Call(s.payments(), s.id, true)))
		ends("failed: closed", "", "reserved")(s)
		s.must(errorOf(accounts.setClosed.Call(s.payments(), s.id, false)))

		s.restartOrder(holdfast.RestartOptions{From: holdfast.FailedStep, Force: s.isSplit})
		s.wantOrder("completed")
		s.wantAccount("charge")
	},
}, {
	name:  "a restart gets the old error of a failed shipment",
	order: noteAndShip,
	play: func(s *stage) {
		s.failAtClosedDepot()
		s.restartOrder(holdfast.RestartOptions{Force: true})
		s.wantDiary("closed, closed")
		s.wantOrder("failed: closed")
	},
}, {
	name:  "a restart with children starts a failed shipment over",
	order: ship,
	play: func(s *stage) {
		s.failAtClosedDepot()
		s.restartOrder(withChildren)
		s.wantDepot("packed book")
		s.wantDelivery()
		s.wantOrder("completed: book delivered")
	},
}, {
	name:  "a restart with children does not repeat a shipment that its team has mended",
	order: ship,
	play: func(s *stage) {
		s.failAtClosedDepot()
		s.must(shipment.RestartFrom(s.shipping(), s.id, holdfast.FailedStep))
		s.wantDelivery()

		s.restartOrder(withChildren)
		s.wantOrder("completed: book delivered")
	},
}, {
	name:  "a restart with children joins a shipment that its team is mending",
	order: ship,
	play: func(s *stage) {
		s.failAtClosedDepot()
		s.must(shipment.RestartFrom(s.shipping(), s.id, holdfast.FailedStep))
		s.wantDepot("packed book")

		s.restartOrder(withChildren)
		s.linger()
		s.wantDelivery()
		s.wantOrder("completed: book delivered")
	},
}, {
	name:  "a restart with children starts a cancelled shipment over",
	order: ship,
	play: func(s *stage) {
		s.cancelAtShipping()
		s.restartOrder(withChildren)
		s.wantDepot("packed book, recalled, packed book")
		s.scan("delivered")
		s.wantOrder("completed: book delivered")
		s.wantDepot("packed book, recalled, packed book, delivered")
	},
}, {
	name:  "a restart with children repeats a cancelled shipment that its team has completed only in a split",
	order: ship,
	play: func(s *stage) {
		s.cancelAtShipping()
		s.must(shipment.RestartWith(s.shipping(), s.id, holdfast.RestartOptions{Force: true}))
		s.scan("delivered")
		s.wantShipment("completed: book delivered")

		s.restartOrder(withChildren)
		depot := "packed book, recalled, packed book, delivered"
		if s.isSplit {
			s.wantDepot(depot + ", packed book")
			s.scan("delivered")
			depot += ", packed book, delivered"
		}
		s.wantOrder("completed: book delivered")
		s.wantDepot(depot)
	},
}, {
	name:  "an order follows a shipment that its team restarts",
	order: ship,
	play: func(s *stage) {
		s.placeUntilPacked()
		s.must(shipment.RestartWith(s.shipping(), s.id, holdfast.RestartOptions{Force: true}))
		s.wantDepot("packed book, packed book")
		s.scan("delivered")
		s.wantOrder("completed: book delivered")
		s.wantDepot("packed book, packed book, delivered")
	},
}, {
	name:  "an order cancels a shipment that its team has restarted",
	order: ship,
	play: func(s *stage) {
		s.placeUntilPacked()
		s.must(shipment.RestartWith(s.shipping(), s.id, holdfast.RestartOptions{Force: true}))
		s.wantDepot("packed book, packed book")
		s.must(order.Cancel(s.orders(), s.id))
		s.wantOrder("cancelled")
		s.wantDepot("packed book, packed book, recalled")
	},
}, {
	name:  "a restart neither cancels nor repeats the run of a stranger",
	order: ship,
	play: func(s *stage) {
		s.must(errorOf(shipment.Submit(s.shipping(), s.id, oneScan)))
		s.placeUntilPacked()
		s.linger()

		s.restartOrder(withChildren)
		s.linger()
		s.wantDelivery()
		s.wantOrder("completed: book delivered")
	},
}}
