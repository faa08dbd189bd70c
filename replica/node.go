package replica

import (
	"errors"
	"fmt"
	"runtime/debug"
	"time"
)

// ownMessagesMax bounds the messages of a node to itself in one step, which might never end.
const ownMessagesMax = 1 << 20

// ErrNoLink is the reason for dropping a message whose instance is retired, whose family is
// full, or whose path does not exist.
var ErrNoLink = errors.New("no link has this path")

// Node is one start of one node. It is not safe for concurrent use.
type Node struct {
	setup Setup
	build func(*Context) (any, func(*Input) error)
	root  any
	do    func(*Input) error

	links    map[string]func(*Input) error
	timers   map[string]*Timer
	stores   map[string]bool
	families map[string]func(path string) // begins the instance of a path
	unread   Stores                       // of the stores that are not open yet
	bounds   []bound

	unsynced     bool
	heldSends    []Message
	heldDelivers []any

	steps   uint64
	now     time.Duration
	own     []Message // to this node, in this step
	running Input     // the input of the step, or one of own
	effects Effects
	bug     *Bug
}

// Root returns the component that the system's constructor has returned.
func (n *Node) Root() any { return n.root }

// Unsynced reports whether the node has written since the last input of the kind Synced.
func (n *Node) Unsynced() bool { return n.unsynced }

// Step runs an input to its end. The effects are valid until the next step. With a bug they
// serve only for a trace and must not be performed, and all later steps return that bug.
func (n *Node) Step(in Input) (effects *Effects, bug *Bug) {
	e := &n.effects
	if n.bug != nil {
		return e, n.bug
	}
	*e = Effects{
		Step: n.steps, Input: in, Choices: e.Choices[:0],
		Writes: emptied(e.Writes), Sends: emptied(e.Sends), Delivers: emptied(e.Delivers), Alarms: e.Alarms[:0],
	}
	n.now, n.running = in.At, in
	defer func() {
		if cause := recover(); cause != nil {
			effects, bug = e, n.stop(cause)
		}
	}()
	e.Dropped = n.run(&e.Input)
	n.runOwn()
	for _, b := range n.bounds {
		if count := b.count(); count > b.limit {
			b.context.Check(false, "%d %s exceed the bound of %d", count, b.what, b.limit)
		}
	}
	n.steps++
	return e, nil
}

func emptied[T any](list []T) []T {
	clear(list)
	return list[:0]
}

func (n *Node) stop(cause any) *Bug {
	bug, ok := cause.(*Bug)
	if !ok {
		bug = &Bug{Path: n.running.Path, Text: fmt.Sprint(cause), Stack: string(debug.Stack())}
	}
	bug.Node, bug.Input, n.bug = n.setup.Self, n.effects.Input, bug
	return bug
}

func (n *Node) run(in *Input) error {
	if (in.Kind == Start) != (n.steps == 0) {
		panic("Start must be the first input, and only that")
	}
	switch in.Kind {
	case Start:
		n.root, n.do = n.build(&Context{node: n, scope: &scope{}})
	case Request:
		return n.do(in)
	case Receive:
		return n.receive(in)
	case Fire:
		t := n.timers[in.Path]
		if t == nil || !t.set {
			return errors.New("the timer is not set")
		}
		t.set = false
		t.fire()
	case Synced:
		for _, m := range n.heldSends {
			n.route(m)
		}
		n.effects.Delivers = append(n.effects.Delivers, n.heldDelivers...)
		n.unsynced, n.heldSends, n.heldDelivers = false, emptied(n.heldSends), emptied(n.heldDelivers)
	}
	return nil
}

func (n *Node) runOwn() {
	for i := 0; i < len(n.own); i++ {
		if i == ownMessagesMax {
			panic("the node does not stop sending messages to itself")
		}
		n.running = Input{Kind: Receive, From: n.setup.Self, Path: n.own[i].Path, Value: n.own[i].Value}
		_ = n.receive(&n.running) // fails only if the instance has retired
	}
	n.own = emptied(n.own)
}

// receive passes a message to its link, and first begins the instances on its path.
func (n *Node) receive(in *Input) error {
	link := n.links[in.Path]
	for i := 0; link == nil && i < len(in.Path); i++ {
		if in.Path[i] == '[' {
			begin := n.families[in.Path[:i]]
			if begin == nil {
				break
			}
			begin(in.Path)
			link = n.links[in.Path]
		}
	}
	if link == nil {
		return ErrNoLink
	}
	return link(in)
}

func (n *Node) route(m Message) {
	if m.To == n.setup.Self {
		n.own = append(n.own, m)
	} else {
		n.effects.Sends = append(n.effects.Sends, m)
	}
}

func (n *Node) write(w Write) { n.unsynced, n.effects.Writes = true, append(n.effects.Writes, w) }

func (n *Node) deliver(out any) {
	if n.unsynced {
		n.heldDelivers = append(n.heldDelivers, out)
	} else {
		n.effects.Delivers = append(n.effects.Delivers, out)
	}
}
