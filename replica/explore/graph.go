package explore

import (
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-io/holdfast/replica"
)

const (
	// choicesMax bounds the combinations of choices that are tried for one input.
	choicesMax = 4096
	// detourMax bounds the inputs by which the second way to a state is longer than the first.
	detourMax = 8
)

// node is the part of a model that belongs to one node.
type node struct {
	boot     func(replica.Setup) *replica.Node
	requests []any
	replaced bool
}

// input is one of the constants, or the number of a message or of a timer.
type input uint32

const (
	start input = iota
	ask         // the next request
	crash
	stop
	firstNumbered
)

type addressed struct {
	to replica.ID
	replica.Input
}

// local is a state of one node.
type local struct {
	outside
	number        int
	first, second *way // equal if there is only one
	edges         map[input][]*edge
	taken         []*local // the ends of the edges that a search has taken
}

// edge is one result of an input.
type edge struct {
	from, to *local
	input    input
	choices  []int
	sends    []input
	bug      *replica.Bug
	visible  bool // it changes the history
	idle     bool // it is the only result, and changes nothing
	taken    bool
	dropped  bool // a search has dropped the message, as it is idle
}

// graph has the states of single nodes and the edges between them. It grows on demand.
type graph struct {
	nodes     []node
	ids       []replica.ID
	faults    replica.Faults
	afterSync []phase // the ways in which a sync can end

	inputs   []addressed
	numbers  map[fingerprint]input
	locals   []*local
	localsBy map[fingerprint]*local

	writes bool
	gaps   []string
}

func newGraph(nodes []node, faults replica.Faults) *graph {
	g := &graph{
		nodes: nodes, faults: faults, afterSync: []phase{up},
		inputs: make([]addressed, firstNumbered), numbers: map[fingerprint]input{}, localsBy: map[fingerprint]*local{},
	}
	if faults.Crashes+faults.PowerLosses > 0 {
		g.afterSync = append(g.afterSync, crashed)
	}
	if faults.Stops > 0 {
		g.afterSync = append(g.afterSync, stopped)
	}
	for i := range nodes {
		g.ids = append(g.ids, replica.ID(i+1))
		g.localOf(g.follow(g.ids[i], nil), nil)
	}
	return g
}

func (g *graph) gap(reason string) {
	if !slices.Contains(g.gaps, reason) {
		g.gaps = append(g.gaps, reason)
	}
}

func (g *graph) inputOf(to replica.ID, in replica.Input) input {
	key := fingerprintOf(to, in)
	number, ok := g.numbers[key]
	if !ok {
		number = input(len(g.inputs))
		g.numbers[key], g.inputs = number, append(g.inputs, addressed{to, in})
	}
	return number
}

func (g *graph) messageOf(from replica.ID, m replica.Message) input {
	return g.inputOf(m.To, replica.Input{Kind: replica.Receive, From: from, Path: m.Path, Value: m.Value})
}

// localOf returns the state of a runner that has followed a way. The runner must not run again.
func (g *graph) localOf(r *runner, w *way) *local {
	key := r.fingerprint()
	l := g.localsBy[key]
	if l == nil {
		l = &local{outside: r.outside, number: len(g.locals), first: w, edges: map[input][]*edge{}}
		g.localsBy[key], g.locals = l, append(g.locals, l)
	}
	if w.len() >= l.second.len() && w.len() <= l.first.len()+detourMax {
		l.second = w
	}
	return l
}

// edgesOf returns the distinct results of an input, for all choices.
func (g *graph) edgesOf(l *local, in input) []*edge {
	edges := l.edges[in]
	if edges != nil {
		return edges
	}
	for tries, choices := 0, []int{}; choices != nil; tries++ {
		if tries == choicesMax {
			g.gap(fmt.Sprintf("a step has more than %d combinations of choices", choicesMax))
			break
		}
		r := g.follow(l.id, l.first)
		r.run(in, choices)
		e := &edge{from: l, to: g.localOf(r, l.first.then(in, r.choices)), input: in, choices: r.choices, sends: r.messages(), bug: r.bug, visible: r.visible}
		if !slices.ContainsFunc(edges, func(other *edge) bool { return other.to == e.to && slices.Equal(other.sends, e.sends) }) {
			edges = append(edges, e)
		}
		choices = r.nextChoices()
	}
	edges[0].idle = len(edges) == 1 && edges[0].to == l && len(edges[0].sends) == 0
	l.edges[in] = edges
	return edges
}

// allEdges yields the edges that are known, in a fixed order.
func (g *graph) allEdges(yield func(*edge) bool) {
	for _, l := range g.locals {
		for _, in := range slices.Sorted(maps.Keys(l.edges)) {
			for _, e := range l.edges[in] {
				if !yield(e) {
					return
				}
			}
		}
	}
}

// compareWays runs each edge again after the second way to its state. Each run may make the
// second way to its end longer, so that differences in hidden state add up.
func (g *graph) compareWays() error {
	for e := range g.allEdges {
		r := g.follow(e.from.id, e.from.second)
		r.run(e.input, e.choices)
		if g.localOf(r, e.from.second.then(e.input, e.choices)) != e.to || !slices.Equal(r.messages(), e.sends) {
			return fmt.Errorf("%v %v: %w", r.id, r.input, ErrHiddenState)
		}
	}
	return nil
}

// wronglyDropped returns the messages that were dropped in a state of their receiver, and are
// not idle in a later one.
func (g *graph) wronglyDropped() (wrong []input) {
	origins := map[input][]*local{}
	for e := range g.allEdges {
		if e.dropped {
			origins[e.input], e.dropped = append(origins[e.input], e.from), false
		}
	}
	visited := make([]input, len(g.locals)) // for this message last
	for _, in := range slices.Sorted(maps.Keys(origins)) {
		for queue := origins[in]; len(queue) > 0; queue = queue[1:] {
			if l := queue[0]; visited[l.number] != in {
				if l.phase == up && !g.edgesOf(l, in)[0].idle {
					wrong = append(wrong, in)
					break
				}
				visited[l.number], queue = in, append(queue, l.taken...)
			}
		}
	}
	return wrong
}
