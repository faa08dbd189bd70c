package replica

import (
	"maps"
	"slices"
	"strings"
)

// System describes nodes that are built alike. In is the type of their requests, and Out that
// of their deliveries.
type System[In, Out any] struct {
	build func(*Context) (root any, do func(*Input) error)
	name  string
}

// NewSystem returns the system of a constructor and the method that takes requests. A delivery
// leaves when all earlier writes of its node are durable.
func NewSystem[C, In, Out any](build func(c *Context, deliver func(Out)) C, do func(C, In)) System[In, Out] {
	return System[In, Out]{build: func(c *Context) (any, func(*Input) error) {
		component := build(c, func(out Out) { c.node.deliver(out) })
		return component, func(in *Input) error {
			request, err := valueOf[In](in)
			if err == nil {
				do(component, request)
			}
			return err
		}
	}}
}

// Named returns the system with a name. A live node records the name in its directory, which other
// systems then refuse. So the name must not change.
func (s System[In, Out]) Named(name string) System[In, Out] {
	s.name = name
	return s
}

// Name returns the argument of Named, or "".
func (s System[In, Out]) Name() string { return s.name }

// Setup is a runtime's description of one start of a node.
type Setup struct {
	Self   ID
	Nodes  []ID
	Stores Stores          // the node does not change them
	Choose func(n int) int // for Context.Choose

	Bounds   bool // check all bounds after each step
	Notes    bool // fill Effects.Notes
	Timeless bool // Context.Now is a bug
	Live     bool // for Context.IsLive
	Parts    bool // fill Write.Parts, which saves the copy of a log's entries and snapshots
}

// Boot returns a node whose first input must be of the kind Start.
func (s System[In, Out]) Boot(setup Setup) *Node {
	n := &Node{
		build: s.build, unread: maps.Clone(setup.Stores),
		links: map[string]func(*Input) error{}, timers: map[string]*Timer{}, stores: map[string]bool{}, families: map[string]func(string){},
	}
	setup.Stores = nil
	n.setup = setup
	return n
}

// Uses reports whether a component of the started node has opened the store with a path, or may open it later.
func (n *Node) Uses(path string) bool {
	family, _, isInstance := strings.Cut(path, "[")
	return n.stores[path] || isInstance && n.families[family] != nil
}

// Stores has the encoded records of a node by their path.
type Stores map[string][][]byte

// Apply performs writes.
func (s Stores) Apply(writes []Write) {
	for _, w := range writes {
		switch {
		case w.Clear:
			delete(s, w.Path)
		case w.Parts != nil:
			s[w.Path] = append(s[w.Path], slices.Concat(w.Parts...))
		default:
			s[w.Path] = append(s[w.Path], w.Body)
		}
	}
}

// History is the visible result of a run so far. Element i of each list belongs to node i+1.
type History[Out any] struct {
	Delivered [][]Out // through all starts of the node
	Restarts  [][]int // the length of Delivered at each start but the first
	Up        []bool
	Replaced  []bool // the node runs another system, such as a liar

	// Order has the requests, deliveries and crashes of all nodes in one sequence. See Linearizable.
	Order Order[Out]
	// Accusations has the distinct accusations of all nodes.
	Accusations []Accusation
	// Quiet reports that the faults have ended and the system has had its time. Claims that
	// something happens must hold now; all others must hold always.
	Quiet bool
}

// Faults describes the faults of a run. With the zero value, messages only differ in their delay.
type Faults struct {
	Stops       int // nodes that crash and stay down
	Crashes     int // crashes of one node, which starts again
	PowerLosses int // crashes of all nodes at once
	Cuts        int // times at which some nodes cannot reach the others

	Loss       float64 // share of the messages that are lost
	Repetition float64 // share that arrive twice
	Reordering float64 // share that arrive long after later ones
	Skew       float64 // a clock is up to 1+Skew times too fast or too slow
}
