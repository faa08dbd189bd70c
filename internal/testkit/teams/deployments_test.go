//go:build integration && unix

package teams

import (
	"sync"
	"sync/atomic"

	"github.com/holdfast-io/holdfast"
)

// This file has the scenarios in which a deployment of orders changes the input of a step that is under way. The callee
// gets the old input once. The order is parked until an operator accepts the difference, unless the input has Varies.

// Each performance has a ticket with a number of its own, so that its deployment changes no other one's code.
var (
	lastTicket atomic.Int32
	deployed   sync.Map // has the numbers of the tickets whose orders run the new code
)

// extra is the text that the new code adds to an input.
func (t ticket) extra() string {
	if _, isNew := deployed.Load(t.Number); isNew {
		return " insured"
	}
	return ""
}

// placeAndDeploy places an order, and deploys the new code once the order has begun its step and ready has returned.
func (s *stage) placeAndDeploy(ready func()) {
	t := s.ticket(int(lastTicket.Add(1)))
	s.must(errorOf(order.Submit(s.orders(), s.id, t)))
	s.wantDiary("begun")
	ready()

	s.fleet.servers[orders].stop()
	deployed.Store(t.Number, true)
	s.fleet.start(orders)
}

// deployDuringOutage deploys the new code while the order's request waits for a callee.
func (s *stage) deployDuringOutage(callee team) {
	s.whileCutOff(callee, func() { s.placeAndDeploy(func() {}) })
}

func (s *stage) acceptDifference() {
	s.awaitText("the order", "holdfast workflow accept", func() string { return outcomeOf(s.orders(), order, s.id) })
	s.must(order.Accept(s.orders(), s.id))
}

// awaitAndHold notes that a step has begun. Its hold makes a monolith, whose step ends at once, replay the step too.
func awaitAndHold[T any](ctx flow, t ticket, step *holdfast.Future[T]) (T, error) {
	diaries.enter.Send(ctx, t.ID, "begun")
	result, err := step.Await(ctx)
	if err != nil {
		return result, err
	}
	return result, hold(ctx)
}

func shipWithExtra(by carrier) func(flow, ticket) (string, error) {
	return func(ctx flow, t ticket) (string, error) {
		return awaitAndHold(ctx, t, by.Start(ctx, t.ID, parcel{Item: "book", Scans: 1, Load: t.extra()}))
	}
}

var deploymentScenarios = []scenario{{
	name:  "a deployment does not change a charge that waits",
	needs: outages | oneProcess,
	order: func(ctx flow, t ticket) (string, error) {
		return "", errorOf(awaitAndHold(ctx, t, accounts.enter.Start(ctx, t.ID, "charge"+t.extra())))
	},
	play: func(s *stage) {
		s.deployDuringOutage(payments)
		s.wantAccount("charge")
		s.proceed()
		s.acceptDifference()
		s.wantOrder("completed")
	},
}, {
	name:  "a deployment that adds a cleanup loses no refund",
	needs: outages | oneProcess,
	order: func(ctx flow, t ticket) (string, error) {
		if t.extra() != "" {
			ctx.Cleanup(func(flow) error { return nil })
		}
		refund := func(ctx flow) error { return errorOf(accounts.enter.Call(ctx, t.ID, "refund")) }
		ctx.OnFailure(refund)
		ctx.OnFailure(func(ctx flow) error {
			return errorOf(awaitAndHold(ctx, t, accounts.enter.Start(ctx, t.ID, "refund")))
		})
		return "", errLost
	},
	play: func(s *stage) {
		s.placeAndDeploy(func() { s.wantAccount("refund") })
		s.proceed()
		s.wantOrder("failed: lost")
		s.wantAccount("refund, refund")
	},
}, {
	name:  "a deployment does not change a start that waits",
	needs: outages | oneProcess,
	order: shipWithExtra(shipment),
	play: func(s *stage) {
		s.deployDuringOutage(shipping)
		s.wantDepot("packed book")
		s.wantDelivery()
		s.acceptDifference()
		s.proceed()
		s.wantOrder("completed: book delivered")
	},
}, {
	name:  "a deployment does not change a shipment that is awaited",
	needs: outages | oneProcess,
	order: shipWithExtra(shipment),
	play: func(s *stage) {
		s.placeAndDeploy(func() { s.wantDepot("packed book") })
		s.proceed()
		s.acceptDifference()
		s.wantDelivery()
		s.wantOrder("completed: book delivered")
	},
}, {
	name:  "a deployment parks no order whose call varies",
	needs: outages | oneProcess,
	order: func(ctx flow, t ticket) (string, error) {
		first, err := awaitAndHold(ctx, t, weigh.Start(ctx, t.ID, "book"+t.extra()))
		if err != nil {
			return "", err
		}
		second, err := weigh.Call(ctx, t.ID, "book"+t.extra())
		return first + ", " + second, err
	},
	play: func(s *stage) {
		s.deployDuringOutage(payments)
		s.proceed()
		s.wantOrder("completed: book, book insured")
		s.wantAccount("4 bytes, 12 bytes")
	},
}, {
	name:  "a deployment parks no order whose child varies",
	needs: outages | oneProcess,
	order: shipWithExtra(express),
	play: func(s *stage) {
		s.deployDuringOutage(shipping)
		s.proceed()
		s.wantDepot("packed book")
		s.must(express.scan.Submit(s.shipping(), s.id, "delivered"))
		s.wantOrder("completed: book delivered")
		s.wantDepot("packed book, delivered")
	},
}}
