//go:build integration && unix

package teams

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// This file has the code that works in a monolith, and that a split refuses before it has an effect.

// guidePage is named by each refusal.
const guidePage = "how-to/remote.md"

// audit is an event of payments.
var audit = holdfast.NewEvent("audit", func(id string) []holdfast.Ref { return []holdfast.Ref{accounts.Ref(id)} })

func childWith(policy holdfast.ConflictPolicy) func(flow, ticket) error {
	return func(ctx flow, t ticket) error {
		return errorOf(shipment.Call(ctx, t.ID, parcel{Item: "book"}, holdfast.OnConflict(policy)))
	}
}

// refusal is such code, with its effects in a monolith.
type refusal[Context any] struct {
	name           string
	account, depot string
	code           func(ctx Context, t ticket) error
}

var refusedInWorkflows = []refusal[flow]{
	{"a tail call of an update", "charge", "", func(ctx flow, t ticket) error { return errorOf(accounts.enter.Tail(ctx, t.ID, "charge")) }},
	{"a tail call of a workflow", "", "packed book", func(ctx flow, t ticket) error {
		return errorOf(shipment.Tail(ctx, t.ID, parcel{Item: "book"}))
	}},
	{"an event", "audited", "", func(ctx flow, t ticket) error { return audit.Raise(ctx, t.ID) }},
	{"Exists", "", "", func(ctx flow, t ticket) error { return errorOf(accounts.Exists(ctx, t.ID)) }},
	{"Delete", "", "", func(ctx flow, t ticket) error { return accounts.Delete(ctx, t.ID) }},
	{"a Deadline", "charge", "", func(ctx flow, t ticket) error {
		return errorOf(accounts.enter.Call(ctx, t.ID, "charge", holdfast.Deadline(ctx.Now().Add(time.Hour))))
	}},
	{"a child with Reject", "", "packed book", childWith(holdfast.Reject)},
	{"a child with Replace", "", "packed book", childWith(holdfast.Replace)},
	{"a child with RejectIfOpen", "", "packed book", childWith(holdfast.RejectIfOpen)},
	{"a child with RenewIfFailed", "", "packed book", childWith(holdfast.RenewIfFailed)},
	{"a Send with Replace", "", "packed book", func(ctx flow, t ticket) error {
		shipment.Send(ctx, t.ID, parcel{Item: "book"}, holdfast.OnConflict(holdfast.Replace))
		return nil
	}},
	{"Finish after a sent start", "", "packed book", func(ctx flow, t ticket) error {
		shipment.Send(ctx, t.ID, parcel{Item: "book"})
		return ctx.Finish()
	}},
	{"an Address", "charge", "", func(ctx flow, t ticket) error {
		accounts.enter.To(t.ID).Send(ctx, "charge")
		return nil
	}},
}

var refusedInUpdates = []refusal[bookContext]{
	{"a tail call", "", "", func(ctx bookContext, t ticket) error { return errorOf(accounts.setClosed.Tail(ctx, t.ID, false)) }},
	{"an event", "audited", "", func(ctx bookContext, t ticket) error {
		audit.Send(ctx, t.ID)
		return nil
	}},
	{"a Deadline", "charge", "", func(ctx bookContext, t ticket) error {
		accounts.enter.Send(ctx, t.ID, "charge", holdfast.Deadline(ctx.Now().Add(time.Hour)))
		return nil
	}},
	{"Replace", "", "packed book", func(ctx bookContext, t ticket) error {
		shipment.Send(ctx, t.ID, parcel{Item: "book"}, holdfast.OnConflict(holdfast.Replace))
		return nil
	}},
	{"an Address", "charge", "", func(ctx bookContext, t ticket) error {
		accounts.enter.To(t.ID).Send(ctx, "charge")
		return nil
	}},
}

func refusalScenarios() (scenarios []scenario) {
	for _, r := range refusedInWorkflows {
		scenarios = append(scenarios, scenario{
			name:  "a split parks a run for " + r.name,
			needs: exactTime,
			order: func(ctx flow, t ticket) (string, error) { return "", r.code(ctx, t) },
			play:  func(s *stage) { s.wantParked(order, r.account, r.depot) },
		})
	}
	for _, r := range refusedInUpdates {
		scenarios = append(scenarios, scenario{
			name:     "a split fails an update for " + r.name,
			needs:    exactTime,
			checkout: r.code,
			play:     func(s *stage) { s.wantFailedTurn(r.account, r.depot) },
		})
	}

	return append(scenarios, scenario{
		name:  "a split parks a run for a lock",
		needs: exactTime,
		locks: func(id string) holdfast.Ref { return accounts.Ref(id) },
		order: func(flow, ticket) (string, error) { return "", nil },
		play:  func(s *stage) { s.wantParked(lockedOrder, "", "") },
	}, scenario{
		name:  "a split parks a run for a call under a lock",
		needs: exactTime,
		locks: func(id string) holdfast.Ref { return diaries.Ref(id) },
		order: func(ctx flow, t ticket) (string, error) {
			return codeOf(errorOf(accounts.enter.Call(ctx, t.ID, "charge"))), nil // a monolith refuses only the call
		},
		play: func(s *stage) { s.wantParked(lockedOrder, "", "") },
	}, scenario{
		name:  "a run under a lock has children and sends messages",
		needs: exactTime,
		locks: func(id string) holdfast.Ref { return diaries.Ref(id) },
		order: func(ctx flow, t ticket) (string, error) {
			accounts.enter.Send(ctx, t.ID, "charge")
			return shipment.Call(ctx, t.ID, parcel{Item: "book"})
		},
		play: func(s *stage) {
			s.must(errorOf(lockedOrder.Submit(s.orders(), s.id, s.ticket(0))))
			s.await("the order", "completed: book", func() string { return outcomeOf(s.orders(), lockedOrder, s.id) })
			s.wantAccount("charge")
			s.wantDepot("packed book")
		},
	}, scenario{
		name:  "no client of the caller uses its token",
		needs: realServers | severalApps,
		order: ship,
		play:  noPosing,
	})
}

// wantParked starts a run that a split parks, and that has effects in a monolith.
func (s *stage) wantParked(w holdfast.Workflow[ticket, string], account, depot string) {
	s.must(errorOf(w.Submit(s.orders(), s.id, s.ticket(0))))
	status := func() string {
		got, err := w.Status(s.orders(), s.id)
		s.must(err)
		return got.Status + " " + got.Parked
	}

	if s.isSplit {
		s.awaitText("the parked run", guidePage, status)
		s.must(w.Terminate(s.orders(), s.id))
		return
	}
	s.await("the run", "completed ", status)
	s.wantAccount(account)
	s.wantDepot(depot)
}

func (s *stage) wantFailedTurn(account, depot string) {
	_, err := checkout.Call(s.orders(), s.id, s.ticket(0))
	if s.isSplit {
		if !strings.Contains(fmt.Sprint(err), guidePage) {
			s.fatalf("the checkout: got %v, want an error that names %s", err, guidePage)
		}
		return
	}
	s.must(err)
	s.wantAccount(account)
	s.wantDepot(depot)
}

// noPosing asks orders, as its operator, for the kinds of the other teams, and for those that stand in for them.
func noPosing(s *stage) {
	s.placeUntilPacked()
	for what, err := range map[string]error{
		"a call":   errorOf(accounts.enter.Call(s.orders(), s.id, "charge")),
		"a start":  errorOf(shipment.Submit(s.orders(), s.id+"/other", oneScan)),
		"a signal": shipment.scan.Submit(s.orders(), s.id, "lost"),
	} {
		if !errors.Is(err, holdfast.ErrNotFound) {
			s.fatalf("%s: got %v, want not_found", what, err)
		}
	}

	for _, line := range []string{
		"POST /v1/workflows/remote.shipping.shipment/" + s.id + "%2Fother",
		"POST /v1/workflows/remote.shipping.shipment/" + s.id + "/signals/scan",
		"POST /v1/entities/remote.payments/" + s.id + "/enter",
	} {
		if _, err := s.fleet.request(orders, line); !strings.Contains(fmt.Sprint(err), "status 4") {
			s.fatalf("%s: got %v, want a refusal", line, err)
		}
	}
	s.wantDelivery()
	s.wantOrder("completed: book delivered")
}

func TestAKindIsEitherBoundOrInOneRemote(t *testing.T) {
	c := holdfast.Dial("localhost:1")
	for name, app := range map[string]*holdfast.App{
		"also bound":    holdfast.NewApp("orders", paymentsParts(), remote("payments", payments, c)),
		"in two places": holdfast.NewApp("orders", diaries.parts(), remote("payments", payments, c), remote("bank", payments, c)),
	} {
		if err := app.Validate(); !strings.Contains(fmt.Sprint(err), "account") {
			t.Errorf("%s: got %v, want an error that names the kind", name, err)
		}
	}
}
