package sim

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/replica"
)

// horizon is later than the end of any run, and far from an overflow.
const horizon = 100 * 365 * 24 * time.Hour

// node is a machine, through all its starts.
type node struct {
	id            replica.ID
	boot          func(replica.Setup) *replica.Node
	choices, disk random
	rate          float64 // of its clock
	sent          []int   // messages, by receiver
	stores        replica.Stores
	crashes       int
	stopped       bool // no fault starts it again

	running  *replica.Node // nil while it is down
	started  time.Duration
	alarms   map[string]uint64 // number of the event for each timer that is set
	unsynced [][]replica.Write // by step
	doom     func()            // a crash that takes the place of the next sync
}

func (w *World[In, Out]) start(n *node) {
	if n.running != nil || n.stopped {
		return
	}
	h, i := &w.history, n.id-1
	if h.Up[i] = true; n.crashes > 0 {
		h.Restarts[i] = append(h.Restarts[i], len(h.Delivered[i]))
	}
	n.started = w.now
	n.running = n.boot(replica.Setup{Self: n.id, Nodes: w.first, Stores: n.stores, Choose: n.choices.below, Bounds: true, Notes: w.config.Trace != nil})
	w.step(n, replica.Input{Kind: replica.Start}, 0)
}

func (w *World[In, Out]) crash(n *node) {
	if n.running == nil {
		return
	}
	w.trace(Event{Kind: Crashed, Node: n.id})
	w.order.add(replica.Event[Out]{Kind: replica.Crashed, Node: n.id})
	n.persist(n.disk.below(2) * n.disk.below(len(n.unsynced)+1))
	n.running, n.doom, w.history.Up[n.id-1] = nil, nil, false
	n.crashes++
	clear(n.alarms)
}

// persist keeps the writes of the first steps that are not synced, and drops the others.
func (n *node) persist(steps int) {
	for _, writes := range n.unsynced[:steps] {
		n.stores.Apply(writes)
	}
	n.unsynced = n.unsynced[:0]
}

// step runs an input. For a message, sent is the time at which it has left.
func (w *World[In, Out]) step(n *node, in replica.Input, sent time.Duration) {
	if n.running == nil {
		w.trace(Event{Kind: Lost, Node: n.id, Input: in, Sent: sent, Text: "while the node is down"})
		return
	}
	if in.Kind == replica.Request {
		w.order.add(replica.Event[Out]{Kind: replica.Asked, Node: n.id, Request: in.Value})
	}
	in.At = time.Duration(float64(w.now-n.started) * n.rate)
	e, bug := n.running.Step(in)
	w.steps++
	w.trace(Event{Kind: Stepped, Node: n.id, Input: e.Input, Sent: sent, Effects: e})
	if bug != nil {
		w.Fail(bug)
		return
	}
	if len(e.Writes) > 0 {
		if n.unsynced = append(n.unsynced, slices.Clone(e.Writes)); len(n.unsynced) == 1 {
			w.planSync(n)
		}
	}
	for _, m := range e.Sends {
		w.send(n, m)
	}
	for _, a := range e.Alarms {
		w.setAlarm(n, a)
	}
	if len(e.Delivers)+len(e.Accusations) > 0 {
		w.observe(n.id, e)
	}
}

func (w *World[In, Out]) planSync(n *node) {
	crashes := n.crashes
	w.After(n.disk.around(w.config.Sync), func() {
		switch {
		case n.crashes != crashes:
		case n.doom != nil: // the disk hangs, so early messages get their answers
			w.After(n.disk.around(4*w.config.Delay), n.doom)
		default:
			n.persist(len(n.unsynced))
			w.step(n, replica.Input{Kind: replica.Synced}, 0)
		}
	})
}

func (w *World[In, Out]) setAlarm(n *node, a replica.Alarm) {
	if a.Stop {
		delete(n.alarms, a.Path)
		return
	}
	number := w.queue.pushed + 1
	n.alarms[a.Path] = number
	after := a.After
	if n.rate != 1 && after > 0 {
		after = time.Duration(min(float64(after)/n.rate, float64(horizon))) + 2 // never early by rounding
	}
	w.After(min(after, horizon), func() {
		if n.alarms[a.Path] == number {
			delete(n.alarms, a.Path)
			w.step(n, replica.Input{Kind: replica.Fire, Path: a.Path}, 0)
		}
	})
}

// observe adds the effects of a step to the history, and checks it.
func (w *World[In, Out]) observe(id replica.ID, e *replica.Effects) {
	h := &w.history
	for _, a := range e.Accusations {
		if !slices.Contains(h.Accusations, a) {
			h.Accusations = append(h.Accusations, a)
		}
	}
	for _, value := range e.Delivers {
		out, _ := value.(Out) // fails only for a nil interface
		w.order.add(replica.Event[Out]{Kind: replica.Delivered, Node: id, Delivery: out})
		if h.Delivered[id-1] = append(h.Delivered[id-1], out); w.OnDeliver != nil {
			w.OnDeliver(id, out)
		}
	}
	w.check()
}

func (w *World[In, Out]) check() {
	if w.Check != nil {
		w.Fail(w.Check(w.history))
	}
}
