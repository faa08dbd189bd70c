//go:build integration && unix

package teams

import (
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast"
)

// This file has the scenarios in which an operator acts on many runs at once, or follows the advice of a refusal.

// untilNow returns a filter with the time of a list. Unlike until=0s, it lets a repeat spare the runs that the first try has restarted.
func (s *stage) untilNow() string {
	var list struct {
		AsOf string `json:"as_of"`
	}
	s.fleet.get(orders, "/v1/workflows?find="+s.id, &list)

	// Virtual time passes only in a sleep, and a restarted run must be newer than the list.
	s.sleep(time.Millisecond)
	return "until=" + url.QueryEscape(list.AsOf)
}

// sendBulk sends an action on the runs of orders that have the scenario's ID, by default on those that have begun by now.
// A node that survives a kill lists the rows that it could not reach, so such a reply needs a repeat too.
func (s *stage) sendBulk(action, query string) reply {
	if !strings.Contains(query, "until=") {
		query += "&" + s.untilNow()
	}

	var last reply
	try := func() string {
		got, err := s.fleet.send(orders, fmt.Sprintf("POST /v1/bulk/workflows/%s?find=%s&%s", action, s.id, query), "")
		s.must(err)
		got.isRepeat = got.isRepeat || last.body != nil
		last = got
		return string(got.body)
	}
	s.until(action+" with "+query, "no unavailable row", try, func(body string) bool { return !strings.Contains(body, `"code":"unavailable"`) })
	return last
}

// wantBulk checks parts of the reply to an action that changes nothing: a dry run, or one that is refused.
func (s *stage) wantBulk(action, query string, parts ...string) {
	s.wantParts(action+" with "+query, s.sendBulk(action, query), parts)
}

// changeInBulk is wantBulk for an action that changes runs. A repeat counts only what the first try has left, so the
// scenario's values alone judge it.
func (s *stage) changeInBulk(action, query string, parts ...string) {
	if got := s.sendBulk(action, query); !got.isRepeat {
		s.wantParts(action+" with "+query, got, parts)
	}
}

func (s *stage) wantParts(what string, got reply, parts []string) {
	for _, part := range parts {
		if !strings.Contains(string(got.body), part) {
			s.fatalf("%s: %s:\n got %s\nwant a text with %s", s.scenario, what, got.body, part)
		}
	}
}

// wantRefusedRestart checks the advice with which a restart from the failed step is refused.
func (s *stage) wantRefusedRestart(advice string) {
	err := order.RestartFrom(s.orders(), s.id, holdfast.FailedStep)
	if err == nil || !strings.Contains(err.Error(), advice) {
		s.fatalf("%s: got %v, want a refusal with %q", s.scenario, err, advice)
	}
}

const shipmentCopies = "name=remote.shipping.shipment"

var repairScenarios = []scenario{{
	name:  "a bulk termination cancels the shipment of an order",
	needs: realServers,
	order: ship,
	play: func(s *stage) {
		s.placeUntilPacked()

		// Without a name, a monolith would terminate the shipment itself.
		s.changeInBulk("terminate", s.either("is=active&name=order", "is=active"), `"matched":1,"done":1,"failed":0`)
		s.wantOrder("terminated")
		s.wantRecall()
	},
}, {
	name:  "a bulk restart repairs an order whose shipment has failed",
	needs: realServers,
	order: ship,
	play: func(s *stage) {
		s.failAtClosedDepot()
		query := s.either("is=failed", "is=failed&restart_children=true") + "&force=true"
		matched := s.either(`"matched":2`, `"matched":1`)
		s.wantBulk("restart", query+"&dry_run=true", matched, `"failed":0`)
		s.changeInBulk("restart", query, matched, `"failed":0`)

		s.wantDepot("packed book")
		s.wantDelivery()
		s.wantOrder("completed: book delivered")
	},
}, {
	name:  "a bulk restart takes an order without its copy, and refuses a copy that it names",
	needs: realServers | severalApps,
	order: noteAndShip,
	play: func(s *stage) {
		s.failAtClosedDepot()
		for _, query := range []string{shipmentCopies + "&dry_run=true", shipmentCopies} {
			s.wantBulk("restart", query, `"matched":1,"done":0,"failed":1`, "restart its parent with --restart-children")
		}

		failed := "is=failed&" + s.untilNow()
		s.changeInBulk("restart", failed+"&force=true", `"matched":1,"done":1,"failed":0`)
		s.wantDiary("closed, closed")

		// The order has failed again, but a repeat of the same request spares it.
		s.wantOrder("failed: closed")
		s.wantBulk("restart", failed, `"matched":0`)
	},
}, {
	name:  "a bulk action takes the copies that it names, and an erasure takes all",
	needs: realServers | severalApps,
	order: ship,
	play: func(s *stage) {
		s.placeUntilPacked()
		s.wantBulk("erase", "dry_run=true", `"matched":2`)
		s.changeInBulk("cancel", shipmentCopies, `"matched":1,"done":1`)
		s.wantRecall()
		s.wantOrder("failed: cancelled")
	},
}, {
	name:  "the advice of a refused restart repairs a failed shipment",
	order: ship,
	play: func(s *stage) {
		s.failAtClosedDepot()
		s.wantRefusedRestart(s.either("restart the child first",
			"restart the child there, or it begins again with all its steps; then add --restart-children"))

		s.must(shipment.RestartFrom(s.shipping(), s.id, holdfast.FailedStep))
		s.wantDelivery()
		s.restartOrder(holdfast.RestartOptions{From: holdfast.FailedStep, Force: true, RestartChildren: s.isSplit})
		s.wantOrder("completed: book delivered")
	},
}, {
	name:  "the advice of a refused restart repeats a cancelled shipment",
	needs: severalApps,
	order: ship,
	play: func(s *stage) {
		s.cancelAtShipping()
		s.wantRefusedRestart("with --restart-children it runs again from its beginning")

		s.restartOrder(holdfast.RestartOptions{From: holdfast.FailedStep, Force: true, RestartChildren: true})
		s.wantDepot("packed book, recalled, packed book")
		s.scan("delivered")
		s.wantOrder("completed: book delivered")
		s.wantDepot("packed book, recalled, packed book, delivered")
	},
}}
