// Package explore tries all schedules of a small replica.System, breadth first.
//
// Each state of one node is computed once and gets a number. A state of the system is these
// numbers and the messages on their way. No component is copied: the explorer gets back to a
// state by running its inputs again. See docs/adr/0032.
//
// Invariants:
//
//  1. No violation is reached with fewer inputs and crashes than the reported one, within the
//     limits. Messages that are lost or change nothing do not count.
//  2. A result lists all reasons for which schedules were left out.
//  3. Two states of a node are equal if its stores, timers, deliveries and all fields below its
//     root are equal. The explorer tests this by reaching each state in a second way.
//  4. The same model gives the same result.
//  5. A claim that reads History.Order sees each order of requests, deliveries and crashes. At
//     its first read the search begins again, with that order as part of each state.
//
// There is no time: a timer that is set may fire at any moment, and Context.Now is a bug. A sync
// ends before the next input of its node, unless the node crashes in it.
package explore

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/sim"
)

// StatesDefault is the default of Limits.States. So many states take some hundred megabytes.
const StatesDefault = 2_000_000

// ErrHiddenState reports a component whose fields do not decide its behaviour.
var ErrHiddenState = errors.New("equal fields give different results: keep all state and all children in fields, and use no order of a map")

// ErrLargeState reports a component with too many values, or too many paths of pointers to them.
var ErrLargeState = errors.New("the state of a node is too large to compare: simulate this system")

// Limits make an exploration end.
type Limits struct {
	States int // of the system; default StatesDefault
	Fires  int // of the timers of each node, apart from those that are set to 0
}

// Model is a system with its requests, faults and claims.
type Model[In, Out any] struct {
	System replica.System[In, Out]
	Nodes  int // default 3
	Limits Limits
	// Faults has the budgets of stops, crashes and power losses; each may take the messages from
	// and to its nodes. With Loss or Cuts any message may be lost. With Repetition it may arrive
	// any number of times, and equal messages on their way count as one. Reordering and skew are
	// always included.
	Faults replica.Faults
	// Check must depend on the history alone. A history is quiet if no request, message or timer
	// is pending.
	Check func(replica.History[Out]) error

	requests     []forNode[In]
	replacements []forNode[replica.System[In, Out]]
}

type forNode[T any] struct {
	id    replica.ID
	value T
}

// Ask gives a node a request, at any moment after its earlier requests.
func (m *Model[In, Out]) Ask(id replica.ID, request In) {
	m.requests = append(m.requests, forNode[In]{id, request})
}

// Replace makes a node run another system: a liar, or another version.
func (m *Model[In, Out]) Replace(id replica.ID, system replica.System[In, Out]) {
	m.replacements = append(m.replacements, forNode[replica.System[In, Out]]{id, system})
}

// Run explores the model. Its error is that of Check, a *replica.Bug, ErrHiddenState or
// ErrLargeState.
func (m *Model[In, Out]) Run() (result Result, err error) { return m.explore(false) }

func (m *Model[In, Out]) explore(ordered bool) (result Result, err error) {
	defer func() {
		if cause := recover(); cause == ErrLargeState {
			result, err = Result{Gaps: []string{"a state is too large"}}, ErrLargeState
		} else if failure, _ := cause.(error); errors.Is(failure, errNeedsOrder) && !ordered {
			result, err = m.explore(true)
		} else if cause != nil {
			panic(cause)
		}
	}()
	nodes := make([]node, cmp.Or(m.Nodes, 3))
	for i := range nodes {
		nodes[i].boot = m.System.Boot
	}
	err = errors.Join(
		assign(nodes, m.requests, func(n *node, in In) { n.requests = append(n.requests, in) }),
		assign(nodes, m.replacements, func(n *node, s replica.System[In, Out]) { n.boot, n.replaced = s.Boot, true }))
	if err != nil {
		return Result{Gaps: []string{"the model is invalid"}}, err
	}
	return run(newGraph(nodes, m.Faults), m.Limits, ordered, func(s *state, quiet bool) error {
		if m.Check == nil {
			return nil
		}
		h := history[Out](nodes, s.locals, quiet)
		if ordered {
			h.Order = orderOf(s.order, nodes, h.Delivered)
		}
		return m.Check(h)
	})
}

func assign[T any](nodes []node, values []forNode[T], set func(*node, T)) error {
	for _, v := range values {
		if v.id == 0 || int(v.id) > len(nodes) {
			return fmt.Errorf("there is no %v: the nodes are n1 to n%d", v.id, len(nodes))
		}
		set(&nodes[v.id-1], v.value)
	}
	return nil
}

func history[Out any](nodes []node, locals []*local, quiet bool) replica.History[Out] {
	n := len(nodes)
	h := replica.History[Out]{Delivered: make([][]Out, n), Restarts: make([][]int, n), Up: make([]bool, n), Replaced: make([]bool, n), Order: unordered[Out]{}, Quiet: quiet}
	for i, l := range locals {
		for _, value := range l.delivered {
			out, _ := value.(Out) // fails only for a nil interface
			h.Delivered[i] = append(h.Delivered[i], out)
		}
		h.Restarts[i], h.Up[i], h.Replaced[i] = l.restarts, l.phase == up, nodes[i].replaced
		h.Accusations = append(h.Accusations, l.accusations...)
	}
	return h
}

// Result describes an exploration.
type Result struct {
	States int
	Quiet  int         // states that were checked with History.Quiet
	Writes bool        // a node has written, so the assumption about syncs matters
	Gaps   []string    // reasons for which schedules were left out
	Trace  []sim.Event // to the violation; the times only give the order
	// Ordered reports that Check has read History.Order, which makes more states.
	Ordered bool
}

// Complete reports whether all schedules were tried.
func (r Result) Complete() bool { return len(r.Gaps) == 0 }

// String returns the trace, without the sending of messages, and a summary.
func (r Result) String() string {
	var lines []string
	for _, e := range r.Trace {
		if event := withoutSends(e); len(event) > 1 || e.At > 0 || e.Kind != sim.Stepped { // not a bare first start
			lines = append(lines, e.Node.String()+" "+strings.Join(event, "\n   "))
		}
	}
	lines = append(lines, fmt.Sprintf("%d states, complete: %t", r.States, r.Complete()))
	if r.Trace == nil {
		for _, gap := range r.Gaps {
			lines = append(lines, "not complete: "+gap)
		}
		if r.Quiet == 0 {
			lines = append(lines, "not checked: claims about quiet histories, because no state was quiet")
		}
		if r.Ordered {
			lines = append(lines, "tried: each order of requests, deliveries and crashes, because the claim reads it")
		}
		if r.Writes {
			lines = append(lines, "assumed: a node gets no input while it syncs")
		}
	}
	return strings.Join(lines, "\n")
}

// withoutSends returns the lines of an event with its choices, and without its messages.
func withoutSends(e sim.Event) []string {
	if e.Kind == sim.Stepped {
		e = e.Clone()
		if e.Effects.Sends = nil; len(e.Effects.Choices) > 0 {
			return slices.Insert(e.Lines(), 1, fmt.Sprint("    chooses ", e.Effects.Choices))
		}
	}
	return e.Lines()
}
