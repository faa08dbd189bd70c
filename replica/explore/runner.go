package explore

import (
	"slices"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/sim"
)

// syncsMax bounds the syncs after one input. A node that writes after each sync has no last one.
const syncsMax = 1024

// phase is the place of a node between its starts and crashes.
type phase uint8

const (
	unborn phase = iota
	up
	crashed // it starts again
	stopped
)

// outside is the state of a node apart from its components and stores.
type outside struct {
	id           replica.ID
	phase        phase
	asked, fired int
	timers       []timer // that are set, by their input
	delivered    []any
	restarts     []int
	accusations  []replica.Accusation
}

type timer struct {
	input   input
	counted bool // against Limits.Fires
}

// way is a list of the inputs of one node, from the last one back. The empty list is nil.
type way struct {
	before  *way
	length  int
	input   input
	choices []int
}

func (w *way) len() int {
	if w == nil {
		return 0
	}
	return w.length
}

func (w *way) then(in input, choices []int) *way { return &way{w, w.len() + 1, in, choices} }

// runner runs the inputs of one node.
type runner struct {
	outside
	graph   *graph
	running *replica.Node
	stores  replica.Stores
	trace   func(sim.Event) // optional
	bug     *replica.Bug

	// These fields describe the last input.
	input   replica.Input
	choices []int // the given ones, then zeros
	ranges  []int // of the choices that were made
	sends   []replica.Message
	visible bool // the history has changed
}

// follow returns a new node that has run the inputs of a way.
func (g *graph) follow(id replica.ID, w *way) *runner {
	if w == nil {
		return &runner{outside: outside{id: id}, graph: g, stores: replica.Stores{}}
	}
	r := g.follow(id, w.before)
	r.run(w.input, w.choices)
	return r
}

func (r *runner) choose(n int) int {
	if r.ranges = append(r.ranges, n); len(r.ranges) > len(r.choices) {
		r.choices = append(r.choices, 0)
	}
	return r.choices[len(r.ranges)-1] % n
}

// nextChoices returns the choices that follow those of the last input, or nil after the last.
func (r *runner) nextChoices() []int {
	for i, n := range slices.Backward(r.ranges) {
		if r.choices[i]+1 < n {
			return append(r.choices[:i:i], r.choices[i]+1)
		}
	}
	return nil
}

func (r *runner) run(in input, choices []int) {
	r.choices, r.ranges, r.sends, r.visible = slices.Clip(choices), r.ranges[:0], r.sends[:0], false
	switch n := &r.graph.nodes[r.id-1]; {
	case in == start:
		if r.phase == crashed {
			r.restarts = append(r.restarts, len(r.delivered))
		}
		r.phase = up
		r.running = n.boot(replica.Setup{Self: r.id, Nodes: r.graph.ids, Stores: r.stores, Choose: r.choose, Bounds: true, Notes: r.trace != nil, Timeless: true})
		r.stepAndSync(replica.Input{Kind: replica.Start})
	case r.phase != up: // a power loss finds it down
	case in == crash:
		r.end(crashed)
	case in == stop:
		r.end(stopped)
	case in == ask:
		r.asked++
		r.stepAndSync(replica.Input{Kind: replica.Request, Value: n.requests[r.asked-1]})
	default:
		if slices.Contains(r.timers, timer{in, true}) {
			r.fired++
		}
		r.unset(in)
		r.stepAndSync(r.graph.inputs[in].Input)
	}
}

func (r *runner) unset(in input) {
	if r.timers = slices.DeleteFunc(r.timers, func(t timer) bool { return t.input == in }); len(r.timers) == 0 {
		r.timers = nil
	}
}

func (r *runner) end(p phase) {
	if r.phase, r.running, r.timers, r.visible = p, nil, nil, true; p == stopped {
		clear(r.stores)
	}
	if r.trace != nil {
		r.trace(sim.Event{Kind: sim.Crashed, Node: r.id})
	}
}

// stepAndSync runs a step and its syncs. A crash in a sync is a choice, if it differs from a
// crash before the step.
func (r *runner) stepAndSync(in replica.Input) {
	r.input = in
	e := r.step(in)
	for syncs := 0; r.bug == nil && r.running.Unsynced(); syncs++ {
		r.graph.writes = true
		if syncs == syncsMax {
			r.bug = &replica.Bug{Node: r.id, Path: e.Writes[0].Path, Text: "the node writes again after each sync", Input: in}
			return
		}
		if syncs > 0 || len(r.sends) > 0 || r.visible || in.Kind == replica.Request {
			if p := r.graph.afterSync[r.choose(len(r.graph.afterSync))]; p != up {
				r.end(p)
				return
			}
		}
		r.stores.Apply(e.Writes)
		e = r.step(replica.Input{Kind: replica.Synced})
	}
}

func (r *runner) step(in replica.Input) (e *replica.Effects) {
	if e, r.bug = r.running.Step(in); r.trace != nil {
		r.trace(sim.Event{Kind: sim.Stepped, Node: r.id, Input: e.Input, Effects: e})
	}
	r.sends, r.delivered = append(r.sends, e.Sends...), append(r.delivered, e.Delivers...)
	r.visible = r.visible || len(e.Delivers)+len(e.Accusations) > 0
	for _, a := range e.Accusations {
		if !slices.Contains(r.accusations, a) {
			r.accusations = append(r.accusations, a)
		}
	}
	for _, a := range e.Alarms {
		fire := r.graph.inputOf(r.id, replica.Input{Kind: replica.Fire, Path: a.Path})
		if r.unset(fire); !a.Stop {
			r.timers = append(r.timers, timer{fire, a.After > 0})
			slices.SortFunc(r.timers, func(a, b timer) int { return int(a.input) - int(b.input) })
		}
	}
	return e
}

func (r *runner) fingerprint() fingerprint {
	if r.running == nil {
		return fingerprintOf(&r.outside, r.stores)
	}
	return fingerprintOf(&r.outside, r.stores, r.running.Root(), r.bug != nil)
}

// messages returns the messages of the last input to nodes that exist, sorted.
func (r *runner) messages() (list []input) {
	for _, m := range r.sends {
		if slices.Contains(r.graph.ids, m.To) {
			list = append(list, r.graph.messageOf(r.id, m))
		}
	}
	slices.Sort(list)
	return list
}
