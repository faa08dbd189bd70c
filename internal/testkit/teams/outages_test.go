//go:build integration && unix

package teams

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast"
)

// This file has the scenarios in which a side is down, is restored or moves. A monolith has no such outage, so it only restarts.

// whileDown acts while orders is down.
func (s *stage) whileDown(act func()) {
	if !s.isSplit {
		act()
	}
	s.fleet.servers[orders].kill()
	if s.isSplit {
		act()
	}
	s.fleet.start(orders)
}

// whileCutOff acts while no other application reaches a team.
func (s *stage) whileCutOff(callee team, act func()) {
	gateway := s.fleet.gateways[callee]
	gateway.set(answer(http.StatusServiceUnavailable, ""))
	defer gateway.set(nil)
	act()
}

// wantWarning waits for a warning of orders that has all the words.
func (s *stage) wantWarning(words ...string) {
	s.until("the log of orders", fmt.Sprint("a warning with ", words), s.fleet.servers[orders].log, func(log string) bool {
		return slices.ContainsFunc(strings.Split(log, "\n"), func(line string) bool {
			lacks := func(word string) bool { return !strings.Contains(line, word) }
			return strings.Contains(line, "WARN") && !slices.ContainsFunc(words, lacks)
		})
	})
}

// moveShipping deploys the kinds of shipping in another application, without their data.
func (s *stage) moveShipping(to team) {
	s.fleet.awaitRest()
	if s.isSplit {
		s.fleet.layout[shipping] = to
	}
	s.fleet.restartAll()
}

// stopGrace is the longest time for which a run waits for its stopped work.
const stopGrace = 40 * time.Second

var renew = holdfast.OnConflict(holdfast.Renew)

var outageScenarios = []scenario{{
	name:  "an order gets its own result after the ID was renewed",
	needs: outages,
	order: payAndShip,
	play: func(s *stage) {
		s.placeUntilPacked()
		s.whileDown(func() {
			s.wantDelivery()
			s.must(errorOf(shipment.Submit(s.shipping(), s.id, parcel{Fails: "detail"}, renew)))
			s.wantShipment("failed: declined")
		})
		s.wantOrder("completed: book delivered")
		s.wantAccount("charge")
	},
}, {
	name:  "a cancelled order spares a later run of its shipment's ID",
	needs: outages,
	order: func(ctx flow, t ticket) (string, error) {
		if _, err := ship(ctx, t); err != nil {
			return "", err
		}
		return "", hold(ctx)
	},
	play: func(s *stage) {
		s.placeUntilPacked()
		s.whileCutOff(shipping, func() {
			s.wantDelivery()
			s.must(errorOf(shipment.Submit(s.shipping(), s.id, oneScan, renew)))
			s.wantDepot("packed book, delivered, packed book")
			s.must(order.Cancel(s.orders(), s.id))
		})
		s.wantOrder("cancelled")
		s.fleet.awaitRest()

		s.scan("too")
		s.wantShipment("completed: book too")
		s.wantDepot("packed book, delivered, packed book, too")
	},
}, {
	name:  "an order gets the result of a shipment that has expired meanwhile",
	needs: outages,
	order: func(ctx flow, t ticket) (string, error) { return express.Call(ctx, t.ID, oneScan) },
	play: func(s *stage) {
		s.placeUntilPacked()
		s.whileDown(func() {
			s.must(express.scan.Submit(s.shipping(), s.id, "delivered"))
			s.wantRun(express, "not_found")
		})
		s.wantOrder("completed: book delivered")
		s.wantDepot("packed book, delivered")
	},
}, {
	name:  "an ID that is used again after its retention runs again, unless the caller still keeps its outcome",
	needs: outages,
	order: func(ctx flow, t ticket) (string, error) { return express.Call(ctx, t.ID, parcel{Item: "book"}) },
	play: func(s *stage) {
		ends("completed: book", "", "packed book")(s)
		s.wantRun(express, "not_found")

		s.placeNumber(1)
		s.wantOrderNumber(1, "completed: book")
		s.wantDepot(s.either("packed book, packed book", "packed book"))
	},
}, {
	name:  "a turn that signals, starts and signals is replayed",
	needs: outages,
	order: func(ctx flow, t ticket) (string, error) {
		shipment.scan.Send(ctx, t.ID, "before")
		shipped := shipment.Start(ctx, t.ID, parcel{Item: "book", Scans: 3})
		shipment.scan.Send(ctx, t.ID, "after")
		return shipped.Await(ctx)
	},
	play: func(s *stage) {
		s.place()
		s.wantDepot("packed book, before, after")
		s.fleet.restartAll()
		s.scan("delivered")
		s.wantOrder("completed: book before after delivered")
		s.wantDepot("packed book, before, after, delivered")
	},
}, {
	name:  "a journal continues after its kinds have moved in and out",
	needs: outages,
	order: func(ctx flow, t ticket) (results string, err error) {
		for place := 0; place < 3 && err == nil; place++ {
			id := fmt.Sprint(t.ID, "/", place)
			depots.enter.Send(ctx, id, "announced")
			shipment.scan.Send(ctx, id, fmt.Sprint(place))
			result, _ := shipment.Call(ctx, id, oneScan)
			depot, _ := depots.list.Call(ctx, id, holdfast.None)
			results += fmt.Sprintf("[%s: %.9s]", result, depot)

			diaries.enter.Send(ctx, t.ID, fmt.Sprint(place))
			err = hold(ctx)
		}
		return results, err
	},
	play: func(s *stage) {
		s.place()
		for place, next := range []team{orders, shipping, shipping} {
			s.wantDiary(numbers(0, place, ", "))
			s.moveShipping(next)
			s.proceed()
		}
		s.wantOrder("completed: [book 0: announced][book 1: announced][book 2: announced]")
	},
}, {
	name:  "an order that is cancelled during an outage waits for its charge, and refunds it",
	needs: outages | exactTime,
	order: func(ctx flow, t ticket) (string, error) {
		diaries.enter.Send(ctx, t.ID, "charging")
		if _, err := accounts.enter.Call(ctx, t.ID, "charge"); err != nil {
			return "", err
		}
		ctx.OnFailure(func(ctx flow) error { return errorOf(accounts.enter.Call(ctx, t.ID, "refund")) })
		return "", hold(ctx)
	},
	play: func(s *stage) {
		s.whileCutOff(payments, func() {
			s.place()
			s.wantDiary("charging")
			s.must(order.Cancel(s.orders(), s.id))
			s.sleep(2 * stopGrace)
			if s.isSplit { // nothing cuts a monolith off from itself
				s.wantOrder("running")
			}
		})
		s.wantOrder("cancelled")
		s.wantAccount("charge, refund")
	},
}, {
	name:  "a charge that arrives after the cancellation of its order is reported",
	needs: outages,
	order: func(ctx flow, t ticket) (string, error) {
		charged := accounts.enter.Start(ctx, t.ID, "charge")
		diaries.enter.Send(ctx, t.ID, "charging")
		if _, err := holdfast.Select(ctx, charged, ctx.Timer(time.Hour)); err != nil {
			return "", err
		}
		return "", hold(ctx)
	},
	play: func(s *stage) {
		s.whileCutOff(payments, func() {
			s.place()
			s.wantDiary("charging")
			s.must(order.Cancel(s.orders(), s.id))
			s.wantOrder("cancelled")
		})
		s.wantAccount("charge")
		if s.isSplit {
			s.wantWarning("order", s.id)
		}
	},
}, {
	name:  "a refund that was registered in time follows a late charge",
	needs: outages | exactTime,
	order: func(ctx flow, t ticket) (string, error) {
		diaries.enter.Send(ctx, t.ID, "charging")
		if err := pay(ctx, t); err != nil {
			return "", err
		}
		return "", hold(ctx)
	},
	play: func(s *stage) {
		s.whileCutOff(payments, func() {
			s.place()
			s.wantDiary("charging")
			s.must(order.Cancel(s.orders(), s.id))
			s.sleep(2 * stopGrace)
		})
		s.wantOrder("cancelled")
		s.wantAccount("charge, refund")
	},
}, {
	name:  "a restored caller repeats no message and no start",
	needs: outages | directories,
	order: ship,
	checkout: func(ctx bookContext, t ticket) error {
		accounts.enter.Send(ctx, t.ID, fmt.Sprint(t.Number))
		return nil
	},
	play: func(s *stage) {
		var restore func()
		s.whileCutOff(payments, func() {
			s.placeUntilPacked()
			for turn := range 3 {
				s.checkOut(turn)
			}
			restore = s.fleet.backUp(orders)
		})
		s.wantAccount("0, 1, 2")

		restore()
		s.checkOut(3)
		s.wantAccount("0, 1, 2, 3")
		s.wantDelivery()
		s.wantOrder("completed: book delivered")
	},
}, {
	name:  "an order that a restore sets back repeats no step",
	needs: outages | directories,
	order: func(ctx flow, t ticket) (string, error) {
		diaries.enter.Send(ctx, t.ID, "placed")
		if err := hold(ctx); err != nil {
			return "", err
		}
		accounts.enter.Send(ctx, t.ID, "notice")
		sighting.Send(ctx, t.ID+"/tracked", "at the gate")
		return payAndShip(ctx, t)
	},
	play: func(s *stage) {
		sighted := page{shipping, depots, s.id + "/tracked", "at the gate"}
		s.place()
		s.wantDiary("placed")
		restore := s.fleet.backUp(orders)
		s.proceed()
		s.wantDepot("packed book")
		s.wantPage(sighted)

		restore()
		s.proceed()
		s.wantDelivery()
		s.wantOrder("completed: book delivered")
		s.wantAccount("notice, charge")
		s.wantPage(sighted)
	},
}, {
	name:  "an order that a restore sends another way is refunded once",
	needs: outages | directories,
	order: func(ctx flow, t ticket) (string, error) {
		if err := pay(ctx, t); err != nil {
			return "", err
		}
		if err := hold(ctx); err != nil {
			return "", err
		}
		diaries.enter.Send(ctx, t.ID, "a further step")
		return "", errLost
	},
	play: func(s *stage) {
		s.place()
		s.wantAccount("charge")
		restore := s.fleet.backUp(orders)
		s.must(order.Cancel(s.orders(), s.id))
		s.wantOrder("cancelled")

		restore()
		s.proceed()
		s.wantOrder("failed: lost")
		s.wantDiary("a further step")
		s.wantAccount("charge, refund")
	},
}, {
	name:  "a restored order passes on a new signal, and not one that is sent again",
	needs: outages | directories,
	order: func(ctx flow, t ticket) (string, error) {
		diaries.enter.Send(ctx, t.ID, "placed")
		for {
			entry, err := amend.Receive(ctx).Await(ctx)
			if err != nil {
				return "", err
			}
			entered := accounts.enter.Start(ctx, t.ID, entry)
			ctx.OnFailure(func(ctx flow) error { return errorOf(accounts.enter.Call(ctx, t.ID, "no "+entry)) })
			if _, err := entered.Await(ctx); err != nil {
				return "", err
			}
		}
	},
	play: func(s *stage) {
		amendWith := func(entries ...string) {
			for _, entry := range entries {
				s.must(amend.Submit(s.orders(), s.id, entry))
			}
		}
		s.place()
		s.wantDiary("placed")
		restore := s.fleet.backUp(orders)
		amendWith("tip", "fee", "toll")
		s.wantAccount("tip, fee, toll")
		s.must(order.Cancel(s.orders(), s.id))
		s.wantOrder("cancelled")

		restore()
		amendWith("tip", "duty")
		s.wantAccount(s.either("tip, duty", "tip, fee, toll, no toll, no fee, no tip, duty"))
		s.must(order.Cancel(s.orders(), s.id))
		s.wantOrder("cancelled")
		s.wantAccount(s.either("tip, duty, no duty, no tip", "tip, fee, toll, no toll, no fee, no tip, duty, no duty"))
	},
}, {
	name:  "a delayed order that a restore sets back is charged once",
	needs: outages | directories,
	order: func(ctx flow, t ticket) (string, error) { return "", pay(ctx, t) },
	play: func(s *stage) {
		s.place(holdfast.After(2 * time.Second))
		restore := s.fleet.backUp(orders)
		s.wantOrder("completed")

		restore()
		s.wantOrder("completed")
		s.wantAccount("charge")
	},
}, {
	name:  "requests and waits survive a repartition of both sides",
	needs: outages | directories,
	order: payAndShip,
	checkout: func(ctx bookContext, t ticket) error {
		accounts.enter.Send(ctx, t.ID, fmt.Sprint(t.Number))
		return nil
	},
	play: func(s *stage) {
		s.placeUntilPacked()
		s.whileCutOff(payments, func() {
			for turn := range 3 {
				s.checkOut(turn)
			}
			s.fleet.repartitionAll()
			s.checkOut(3)
		})
		s.wantAccount("charge, 0, 1, 2, 3")
		s.must(order.Cancel(s.orders(), s.id))
		s.wantOrder("cancelled")
		s.wantRecall()
		s.wantAccount("charge, 0, 1, 2, 3, refund")
	},
}}
