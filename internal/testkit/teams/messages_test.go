//go:build integration && unix

package teams

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/holdfast-io/holdfast"
)

// This file has the scenarios about the order and the failures of messages, signals and sent starts.

var abandon = holdfast.OnParentClose(holdfast.AbandonChild)

var messageScenarios = []scenario{{
	name: "a read sees the earlier messages and calls",
	order: func(ctx flow, t ticket) (string, error) {
		for n := 0; n < 20; n += 2 {
			accounts.enter.Send(ctx, t.ID, fmt.Sprint(n))
			accounts.enter.Start(ctx, t.ID, fmt.Sprint(n+1))
		}
		return accounts.list.Call(ctx, t.ID, holdfast.None)
	},
	play: ends("completed: "+numbers(0, 19, ", "), numbers(0, 19, ", "), ""),
}, {
	name: "messages keep their order across passes",
	order: func(ctx flow, t ticket) (string, error) {
		if t.Number == 4 {
			return accounts.list.Call(ctx, t.ID, holdfast.None)
		}
		for n := range 5 {
			accounts.enter.Send(ctx, t.ID, fmt.Sprint(5*t.Number+n))
		}
		t.Number++
		return order.Tail(ctx, ctx.ID(), t)
	},
	play: ends("completed: "+numbers(0, 19, ", "), numbers(0, 19, ", "), ""),
}, {
	name: "the messages of an entity keep their order across turns",
	checkout: func(ctx bookContext, t ticket) error {
		for n := range 4 {
			accounts.enter.Send(ctx, t.ID, fmt.Sprint(4*t.Number+n))
		}
		return nil
	},
	play: func(s *stage) {
		for turn := range 5 {
			s.checkOut(turn)
		}
		s.wantAccount(numbers(0, 19, ", "))
	},
}, {
	name: "a failed turn sends nothing",
	checkout: func(ctx bookContext, t ticket) error {
		accounts.enter.Send(ctx, t.ID, fmt.Sprint("turn ", t.Number))
		if t.Number == 0 {
			shipment.Send(ctx, t.ID, oneScan)
			return errDeclined
		}
		return nil
	},
	play: func(s *stage) {
		if got := codeOf(errorOf(checkout.Call(s.orders(), s.id, s.ticket(0)))); got != "declined" {
			s.fatalf("the checkout: got %s, want declined", got)
		}
		s.checkOut(1)
		s.wantAccount("turn 1")
	},
}, {
	name: "Finish waits for the messages to an entity",
	order: func(ctx flow, t ticket) (string, error) {
		accounts.enter.Send(ctx, t.ID, "charge")
		return "", ctx.Finish()
	},
	play: func(s *stage) {
		s.must(errorOf(order.Call(s.orders(), s.id, s.ticket(0))))
		if got, err := accounts.list.Call(s.payments(), s.id, holdfast.None); got != "charge" {
			s.fatalf("the account after Finish: got %q and %v, want the charge", got, err)
		}
		s.wantAccount("charge")
	},
}, {
	name: "a deferred message does not hold up the one that frees it",
	order: func(ctx flow, t ticket) (string, error) {
		deposit.Send(ctx, t.ID, "first")
		deposit.Send(ctx, t.ID, "second")
		unlock.Send(ctx, t.ID, holdfast.None)
		deposit.Send(ctx, t.ID, "third")
		return "", nil
	},
	play: ends("completed", "", "unlocked, first, second, third"),
}, {
	name: "signals before and after the start keep their order",
	order: func(ctx flow, t ticket) (string, error) {
		shipment.scan.Send(ctx, t.ID, "0")
		shipment.scan.Send(ctx, t.ID, "1")
		shipped := shipment.Start(ctx, t.ID, parcel{Item: "book", Scans: 6})
		for n := 2; n < 6; n++ {
			shipment.scan.Send(ctx, t.ID, fmt.Sprint(n))
			if _, err := diaries.list.Call(ctx, t.ID, holdfast.None); err != nil {
				return "", err
			}
		}
		return shipped.Await(ctx)
	},
	play: ends("completed: book "+numbers(0, 5, " "), "", "packed book, "+numbers(0, 5, ", ")),
}, {
	name: "an abandoned child gets the signals of two passes in order",
	order: func(ctx flow, t ticket) (string, error) {
		if t.Number == 0 {
			shipment.Start(ctx, t.ID, parcel{Item: "book", Scans: 20}, abandon)
		}
		for n := range 10 {
			shipment.scan.Send(ctx, t.ID, fmt.Sprint(10*t.Number+n))
		}
		if t.Number == 1 {
			return "", nil
		}
		t.Number++
		return order.Tail(ctx, ctx.ID(), t)
	},
	play: ends("completed", "", "packed book, "+numbers(0, 19, ", ")),
}, {
	name:  "an entity signals the child of an order",
	order: ship,
	checkout: func(ctx bookContext, t ticket) error {
		shipment.scan.Send(ctx, t.ID, "delivered")
		return nil
	},
	play: func(s *stage) {
		s.place()
		s.wantDepot("packed book")
		s.checkOut(0)
		s.wantOrder("completed: book delivered")
		s.wantDepot("packed book, delivered")
	},
}, {
	name: "an entity starts and signals a run",
	checkout: func(ctx bookContext, t ticket) error {
		if t.Number == 0 {
			shipment.Send(ctx, t.ID, parcel{Item: "book", Scans: 3})
		}
		shipment.scan.Send(ctx, t.ID, fmt.Sprint(t.Number))
		return nil
	},
	play: func(s *stage) {
		for turn := range 3 {
			s.checkOut(turn)
		}
		s.wantShipment("completed: book 0 1 2")
		s.wantDepot("packed book, 0, 1, 2")
	},
}, {
	name: "a signal after the end of a child reaches the next run of its ID",
	order: func(ctx flow, t ticket) (string, error) {
		if _, err := shipment.Call(ctx, t.ID, parcel{Item: "first"}); err != nil {
			return "", err
		}
		shipment.Send(ctx, t.ID, parcel{Item: "second", Scans: 1}, holdfast.OnConflict(holdfast.Renew))
		shipment.scan.Send(ctx, t.ID, "delivered")
		return "", nil
	},
	play: ends("completed", "", "packed first, packed second, delivered"),
}, {
	name: "a signal to an ended run is a dead letter",
	order: func(ctx flow, t ticket) (string, error) {
		result, err := shipment.Call(ctx, t.ID, parcel{Item: "book"})
		shipment.scan.Send(ctx, t.ID, "late")
		return result, err
	},
	play: func(s *stage) {
		ends("completed: book", "", "packed book")(s)
		s.wantLetters(1)
	},
}, {
	name: "starting signals arrive once and in order",
	order: func(ctx flow, t ticket) (string, error) {
		for n := range 12 {
			sighting.Send(ctx, t.ID, fmt.Sprint(n))
			if n%4 != 3 {
				continue
			}
			if err := hold(ctx); err != nil {
				return "", err
			}
		}
		return "", nil
	},
	play: func(s *stage) {
		s.place()
		for last := 3; last < 12; last += 4 {
			s.wantDepot(numbers(0, last, ", "))
			s.proceed()
		}
		s.wantOrder("completed")
	},
}, {
	name: "starting signals follow a child, and start its ID again",
	order: func(ctx flow, t ticket) (string, error) {
		tracked := tracker.Start(ctx, t.ID, holdfast.None)
		for n := range 5 {
			sighting.Send(ctx, t.ID, fmt.Sprint(n))
		}
		_, err := tracked.Await(ctx)
		for n := 5; n < 10; n++ {
			sighting.Send(ctx, t.ID, fmt.Sprint(n))
		}
		return "", err
	},
	play: ends("completed", "", numbers(0, 9, ", ")),
}, {
	name: "a failed message is a dead letter, and holds up no other",
	order: func(ctx flow, t ticket) (string, error) {
		fail.Send(ctx, t.ID, "detail")
		accounts.enter.Send(ctx, t.ID, "charge")
		return "", nil
	},
	play: func(s *stage) {
		ends("completed", "charge", "")(s)
		s.wantLetters(1)
		if s.fleet != nil && s.fleet.letters(s.id)[0].app != orders {
			s.fatalf("got the dead letters %+v, want one at orders", s.fleet.letters(s.id))
		}
	},
}, {
	name: "a message that a machine refuses is a dead letter",
	order: func(ctx flow, t ticket) (string, error) {
		unlock.Send(ctx, t.ID, holdfast.None)
		deposit.Send(ctx, t.ID, "lost")
		deposit.Send(ctx, t.ID, "found")
		return "", nil
	},
	play: func(s *stage) {
		ends("completed", "", "unlocked, found")(s)
		s.wantLetters(1)
	},
}, {
	name:  "a message whose handler panics once is retried in its place",
	needs: exactTime,
	order: func(ctx flow, t ticket) (string, error) {
		stumble.Send(ctx, t.ID, "first")
		accounts.enter.Send(ctx, t.ID, "second")
		return "", nil
	},
	play: ends("completed", "first, second", ""),
}, {
	name: "a message that ends with Keep is no dead letter",
	order: func(ctx flow, t ticket) (string, error) {
		keep.Send(ctx, t.ID, "attempt")
		return "", nil
	},
	play: ends("completed", "attempt", ""),
}, {
	name:  "the redelivery of a message whose tail call fails repeats only that",
	needs: realServers,
	checkout: func(ctx bookContext, t ticket) error {
		pass.Send(ctx, t.ID, "transfer")
		return nil
	},
	play: func(s *stage) {
		s.must(errorOf(accounts.setClosed.Call(s.payments(), s.id+"/bank", true)))
		s.checkOut(0)
		s.wantLetters(1)
		s.must(errorOf(accounts.setClosed.Call(s.payments(), s.id+"/bank", false)))

		s.redeliver()
		s.wantPage(page{payments, accounts, s.id + "/bank", "transfer"})
		s.wantAccount("transfer")
		s.wantLetters(0)
	},
}, {
	name:  "a redelivered message runs again, and takes effect once",
	needs: realServers,
	checkout: func(ctx bookContext, t ticket) error {
		accounts.enter.Send(ctx, t.ID, "charge")
		return nil
	},
	play: func(s *stage) {
		s.must(errorOf(accounts.setClosed.Call(s.payments(), s.id, true)))
		s.checkOut(0)
		s.wantLetters(1)
		s.redeliver()
		s.wantLetters(1)

		s.must(errorOf(accounts.setClosed.Call(s.payments(), s.id, false)))
		s.redeliver()
		s.wantAccount("charge")
		s.wantLetters(0)
	},
}, {
	name:  "a redelivered start begins its run once the ID is free",
	needs: realServers,
	checkout: func(ctx bookContext, t ticket) error {
		shipment.Send(ctx, t.ID, parcel{Item: "second"}, holdfast.OnConflict(holdfast.RejectIfOpen))
		return nil
	},
	play: func(s *stage) {
		s.shipFirst()
		s.checkOut(0)
		s.wantLetters(1)
		s.scan("delivered")
		s.wantShipment("completed: first delivered")

		s.redeliver()
		s.wantDepot("packed first, delivered, packed second")
		s.wantLetters(0)
	},
}, {
	name: "a child repeats its outcome after a Send has renewed its ID only in a split",
	order: func(ctx flow, t ticket) (string, error) {
		book := parcel{Item: "book", Scans: 1}
		first := shipment.Start(ctx, t.ID, book)
		shipment.scan.Send(ctx, t.ID, "lost")
		if _, err := first.Await(ctx); !errors.Is(err, errLost) {
			return "", err
		}

		shipment.Send(ctx, t.ID, book, holdfast.OnConflict(holdfast.RenewIfFailed))
		shipment.scan.Send(ctx, t.ID, "found")
		return shipment.Call(ctx, t.ID, book)
	},
	play: func(s *stage) {
		ends(s.either("completed: book found", "failed: lost"), "", "packed book, lost, recalled, packed book, found")(s)
	},
}, {
	name: "a key or header that HTTP cannot carry fails its call only in a split",
	order: func(ctx flow, t ticket) (string, error) {
		var codes []string
		for _, odd := range []holdfast.Option{holdfast.IdempotencyKey(" x"), holdfast.IdempotencyKey("café"), holdfast.Header("note", " x")} {
			_, err := accounts.enter.Call(ctx, t.ID, "charge", odd)
			if err != nil && !strings.Contains(err.Error(), "space") && !strings.Contains(err.Error(), "ASCII") {
				return "", err
			}
			codes = append(codes, codeOf(err))
		}
		return strings.Join(codes, " "), nil
	},
	play: func(s *stage) {
		outcome := s.either("ok ok ok", "invalid_argument invalid_argument invalid_argument")
		ends("completed: "+outcome, s.either("charge, charge, charge", ""), "")(s)
	},
}}

// redeliver delivers the scenario's only dead letter again.
func (s *stage) redeliver() {
	l := s.fleet.letters(s.id)[0]
	got, err := s.fleet.send(l.app, "POST /v1/dead-letters/"+l.ID+"/redeliver", "")

	// The letter is gone if only the response to an earlier try was lost. The scenario's values then show its delivery.
	if !got.isRepeat || got.status != http.StatusNotFound {
		s.must(err)
	}
}

// shipFirst starts a shipment as a client of shipping. The run awaits a scan.
func (s *stage) shipFirst() {
	s.must(errorOf(shipment.Submit(s.shipping(), s.id, parcel{Item: "first", Scans: 1})))
	s.wantDepot("packed first")
}

// The fates of a sent start.
const (
	begins  = "begins a run"
	joins   = "joins the run"
	refused = "is a dead letter"
)

// policyScenarios returns a scenario for each policy of Send, and each status of a run with another input.
func policyScenarios() (scenarios []scenario) {
	statuses := []string{"running", "completed", "failed", "cancelled"}
	for _, row := range []struct {
		policy holdfast.ConflictPolicy
		fates  []string // by status
	}{
		{holdfast.Attach, []string{refused, refused, refused, refused}},
		{holdfast.Reject, []string{refused, refused, refused, refused}},
		{holdfast.Renew, []string{joins, begins, begins, begins}},
		{holdfast.RejectIfOpen, []string{refused, begins, begins, begins}},
		{holdfast.RenewIfFailed, []string{refused, refused, begins, refused}},
	} {
		for i, status := range statuses {
			scenarios = append(scenarios, sentStart(row.policy, "second", status, row.fates[i]))
		}
	}
	return append(scenarios,
		sentStart(holdfast.Attach, "first", "running", joins),
		sentStart(holdfast.Attach, "first", "completed", joins),
		sentStart(holdfast.RejectIfOpen, "first", "running", joins),
		sentStart(holdfast.RenewIfFailed, "first", "completed", joins))
}

func sentStart(policy holdfast.ConflictPolicy, item, status, fate string) scenario {
	send := func(ctx flow, t ticket) (string, error) {
		shipment.Send(ctx, t.ID, parcel{Item: item, Scans: 1}, holdfast.OnConflict(policy))
		if status == "running" || fate == begins {
			shipment.scan.Send(ctx, t.ID, "sent")
		}
		return "", nil
	}

	play := func(s *stage) {
		depot := s.shipFirstUntil(status)
		switch {
		case status == "running":
			depot += ", sent"
		case fate == begins:
			depot += ", packed " + item + ", sent"
		}
		ends("completed", "", depot)(s)
		if fate == refused {
			s.wantLetters(1)
		}
	}
	return scenario{name: fmt.Sprintf("a Send of %s with %s to a %s run %s", item, policy, status, fate), order: send, play: play}
}

// shipFirstUntil brings a client's shipment into a status, and returns the text of its depot.
func (s *stage) shipFirstUntil(status string) string {
	s.shipFirst()
	switch status {
	case "completed":
		s.scan("delivered")
		s.wantShipment("completed: first delivered")
		return "packed first, delivered"
	case "failed":
		s.scan("lost")
		s.wantShipment("failed: lost")
		return "packed first, lost, recalled"
	case "cancelled":
		s.must(shipment.Cancel(s.shipping(), s.id))
		s.wantShipment("cancelled")
		return "packed first, recalled"
	}
	return "packed first"
}
