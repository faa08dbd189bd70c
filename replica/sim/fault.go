package sim

import (
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast/replica"
)

// FaultKind is the kind of a fault.
type FaultKind string

// The kinds of faults; see replica.Faults.
const (
	Stop       FaultKind = "stop"
	Crash      FaultKind = "crash"
	PowerLoss  FaultKind = "power loss"
	Cut        FaultKind = "cut"
	Skew       FaultKind = "skew"
	Loss       FaultKind = "loss"
	Repetition FaultKind = "repetition"
	Reordering FaultKind = "reordering"
)

// Fault names one of the faults of a seed.
type Fault struct {
	Kind     FaultKind
	Node, To replica.ID
	Number   int // among the messages from Node to To, or the faults of its kind
	At, For  time.Duration
}

func (f Fault) String() string {
	switch f.Kind {
	case Loss, Repetition, Reordering:
		return fmt.Sprintf("%s of message %d from %v to %v", f.Kind, f.Number, f.Node, f.To)
	case Skew:
		return fmt.Sprintf("skew of the clock of %v", f.Node)
	case Stop:
		return fmt.Sprintf("stop of %v at %v", f.Node, f.At)
	case PowerLoss:
		return fmt.Sprintf("power loss at %v for %v", f.At, f.For)
	}
	return fmt.Sprintf("%s of %v at %v for %v", f.Kind, f.Node, f.At, f.For)
}

// allow reports whether a fault happens, and lists it if so.
func (w *World[In, Out]) allow(f Fault) bool {
	if w.allowed != nil && !w.allowed[f] {
		return false
	}
	w.faults = append(w.faults, f)
	return true
}

// planFaults draws the faults that do not depend on the system.
func (w *World[In, Out]) planFaults() {
	r, budget, storm := newRandom(w.config.Seed, forFaults, 0), w.config.Faults, w.config.Storm
	plan := func(kind FaultKind, count int, happen func(Fault, random)) {
		for i := range count {
			f := Fault{Kind: kind, Number: i, Node: w.nodes[r.below(len(w.nodes))].id, At: r.anyScale(storm)}
			f.For = min(r.anyScale(storm/3), storm-f.At)
			if details := random(r.next()); w.allow(f) {
				w.After(f.At, func() { happen(f, details) })
			}
		}
	}
	plan(Stop, budget.Stops, func(f Fault, _ random) { w.Crash(f.Node) })
	plan(Crash, budget.Crashes, func(f Fault, r random) { w.outage(f, r, w.node(f.Node)) })
	plan(PowerLoss, budget.PowerLosses, func(f Fault, r random) { w.outage(f, r, w.nodes...) })
	plan(Cut, budget.Cuts, w.split)
	for _, n := range w.nodes {
		rate := 1 + float64(r.share()*budget.Skew)
		if r.below(2) == 0 {
			rate = 1 / rate
		}
		if rate != 1 && w.allow(Fault{Kind: Skew, Node: n.id}) {
			n.rate = rate
		}
	}
}

// outage crashes nodes and starts them again. Half of the outages wait a little for the worst
// moment: when the node of the fault has written but not synced.
func (w *World[In, Out]) outage(f Fault, r random, nodes ...*node) {
	happen := func() {
		for _, n := range nodes {
			w.crash(n)
			w.After(min(f.For, w.config.Storm-w.now), func() { w.start(n) })
		}
		nodes = nil
	}
	if n := w.node(f.Node); r.below(2) == 0 && n.running != nil {
		n.doom = happen
		w.After(min(10*w.config.Delay, w.config.Storm-w.now), happen)
	} else {
		happen()
	}
}

// split cuts up to half of the nodes off. Half of the cuts lose only one direction.
func (w *World[In, Out]) split(f Fault, r random) {
	side := map[replica.ID]bool{f.Node: true}
	for range r.below(max(len(w.nodes)/2, 1)) {
		side[w.nodes[r.below(len(w.nodes))].id] = true
	}
	note := func(text string) {
		for _, n := range w.nodes {
			if side[n.id] {
				w.trace(Event{Kind: Noted, Node: n.id, Text: text})
			}
		}
	}
	direction := r.below(4)
	note("is CUT off" + [...]string{" from sending", " from receiving", "", ""}[direction])
	heal := w.cut(func(from, to replica.ID) bool {
		return side[from] != side[to] && (direction > 1 || side[from] == (direction == 0))
	})
	w.After(f.For, func() {
		note("is no longer cut off")
		heal()
	})
}
