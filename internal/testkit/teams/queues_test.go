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

// This file has the scenarios in which the runs of shipping wait in a queue with a debounce.

const labelsInBurst = 8

// labelID returns the ID of the run that prints a label.
func labelID(id string, number int) string { return fmt.Sprint(id, "-label-", number) }

func sendLabel(from holdfast.Sender, t ticket, number int, options ...holdfast.SendOption) {
	relabel.Send(from, labelID(t.ID, number), label{Depot: t.ID, Text: fmt.Sprint(number)}, options...)
}

// checkOutLabel sends the label with the number of the checkout.
func checkOutLabel(ctx bookContext, t ticket) error {
	sendLabel(ctx, t, t.Number)
	return nil
}

func (s *stage) wantLabel(number int, want string) {
	id := labelID(s.id, number)
	s.await("label "+id, want, func() string { return outcomeOf(s.shipping(), relabel, id) })
}

// wantLastLabel waits until the last label of a burst has superseded all others.
func (s *stage) wantLastLabel() {
	for number := 1; number < labelsInBurst; number++ {
		s.wantLabel(number, "failed: superseded")
	}
	s.wantDepot(fmt.Sprint(labelsInBurst))
}

// whileHeldUp acts while the start of one label does not reach shipping.
func (s *stage) whileHeldUp(number int, act func()) {
	gateway := s.fleet.gateways[shipping]
	gateway.set(func(w http.ResponseWriter, r *http.Request, callee http.Handler) {
		if r.Header.Get("Upgrade") != "" || strings.HasSuffix(r.URL.Path, labelID(s.id, number)) {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		callee.ServeHTTP(w, r)
	})
	defer gateway.set(nil)
	act()
}

var queueScenarios = []scenario{{
	name:  "a debounce keeps the last start that an entity sends",
	needs: exactTime,
	checkout: func(ctx bookContext, t ticket) error {
		for number := 1; number <= labelsInBurst; number++ {
			sendLabel(ctx, t, number)
		}
		return nil
	},
	play: func(s *stage) {
		s.checkOut(0)
		s.wantLastLabel()
	},
}, {
	name:  "a debounce keeps the last child",
	needs: exactTime,
	order: func(ctx flow, t ticket) (string, error) {
		var children []*holdfast.Future[string]
		for number := 1; number <= labelsInBurst; number++ {
			children = append(children, relabel.Start(ctx, labelID(t.ID, number), label{Depot: t.ID, Text: fmt.Sprint(number)}))
		}

		var codes []string
		for _, child := range children {
			codes = append(codes, codeOf(errorOf(child.Await(ctx))))
		}
		return strings.Join(codes, " "), nil
	},
	play: func(s *stage) {
		s.place()
		s.wantOrder("completed: " + strings.Repeat("superseded ", labelsInBurst-1) + "ok")
		s.wantLastLabel()
	},
}, {
	name: "no fault lets a debounce drop the last start",
	order: func(ctx flow, t ticket) (string, error) {
		for number := 1; number < labelsInBurst; number++ {
			sendLabel(ctx, t, number)
		}
		return relabel.Call(ctx, labelID(t.ID, labelsInBurst), label{Depot: t.ID, Text: "last"})
	},
	play: func(s *stage) {
		s.place()
		s.wantOrder("completed: last")
		s.pages = nil // A fault may part the burst, so that earlier labels are printed too.
	},
}, {
	name:     "a debounce keeps the last start of an outage",
	needs:    outages | exactTime,
	checkout: checkOutLabel,
	play: func(s *stage) {
		s.whileCutOff(shipping, func() {
			for number := 1; number <= labelsInBurst; number++ {
				s.checkOut(number)
				s.sleep(printerDebounce / 2)
			}
		})

		// The older starts pause longer by now. The retries may be further apart than the debounce waits, so some may be printed first.
		s.wantLabel(labelsInBurst, fmt.Sprint("completed: ", labelsInBurst))
		s.fleet.awaitRest()
		printed := page{shipping, depots, s.id, ""}.read(s.shipping())
		if labels := strings.Split(printed, ", "); !slices.IsSorted(labels) {
			s.fatalf("%s: got the labels %s, want none after a later one", s.scenario, printed)
		}
		s.wantDepot(printed)
	},
}, {
	name:     "a start that arrives after a later one has run is superseded",
	needs:    outages | exactTime,
	checkout: checkOutLabel,
	play: func(s *stage) {
		s.whileHeldUp(1, func() {
			s.checkOut(1)
			s.checkOut(2)
			s.wantDepot("2")
			s.sleep(10 * time.Minute)
			s.fleet.restartAll()
		})
		s.wantLabel(1, "failed: superseded")

		s.checkOut(3)
		s.wantDepot("2, 3")
	},
}, {
	name:  "a debounce does not drop a delayed start for a later one that has run",
	needs: exactTime,
	checkout: func(ctx bookContext, t ticket) error {
		sendLabel(ctx, t, 1, holdfast.After(time.Minute))
		sendLabel(ctx, t, 2)
		return nil
	},
	play: func(s *stage) {
		s.checkOut(0)
		s.wantDepot("2, 1")
	},
}, {
	name:     "a child that a restart starts over supersedes no newer start",
	needs:    exactTime,
	checkout: checkOutLabel,
	order: func(ctx flow, t ticket) (string, error) {
		return relabel.Call(ctx, labelID(t.ID, 1), label{Depot: t.ID, Text: "1"})
	},
	play: func(s *stage) {
		s.place()
		s.wantLabel(1, "running")
		s.checkOut(2)
		s.wantOrder("failed: superseded")

		s.restartOrder(withChildren)
		s.wantOrder("completed: 1")
		s.wantLabel(2, "completed: 2")
		s.wantDepot("1, 2")
	},
}, {
	name:  "a debounce holds a sent start with a conditional policy",
	needs: exactTime,
	checkout: func(ctx bookContext, t ticket) error {
		sendLabel(ctx, t, 1, holdfast.OnConflict(holdfast.RejectIfOpen))
		if t.Number > 0 {
			sendLabel(ctx, t, 2)
		}
		return nil
	},
	play: func(s *stage) {
		s.checkOut(0)
		s.wantLabel(1, "completed: 1")

		s.checkOut(1)
		s.wantLabel(1, "failed: superseded")
		s.wantDepot("1, 2")
	},
}}
