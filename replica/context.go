package replica

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// ID names a node; the first is 1. A node that has lost its disk needs a new one.
type ID uint32

func (id ID) String() string { return "n" + strconv.FormatUint(uint64(id), 10) }

// Context is a component's place in its node. It has at most one Link, one Store and one Each.
type Context struct {
	node  *Node
	path  string
	scope *scope
}

// scope is the life of an instance of an Each, or of the whole node.
type scope struct {
	ended   bool
	closers []func()
}

func (s *scope) onEnd(close func()) { s.closers = append(s.closers, close) }

func (s *scope) end() {
	s.ended = true
	for _, close := range s.closers {
		close()
	}
}

// In returns the place of a child. The name appears in traces, on the wire and on the disk.
func (c *Context) In(name string) *Context {
	if name == "" || strings.ContainsAny(name, "/[]#") {
		c.Check(false, "invalid name %q: want at least one character, and none of / [ ] #", name)
	}
	if c.path != "" {
		name = c.path + "/" + name
	}
	return &Context{c.node, name, c.scope}
}

// Self returns the ID of this node.
func (c *Context) Self() ID { return c.node.setup.Self }

// Nodes returns the nodes with which the system began. The caller must not change them.
func (c *Context) Nodes() []ID { return c.node.setup.Nodes }

// IsLive reports whether the node runs on a real disk, which may have been lost or mixed up with another.
func (c *Context) IsLive() bool { return c.node.setup.Live }

// Now returns the time from the start of the node to this step, by the node's own clock.
func (c *Context) Now() time.Duration {
	c.Check(!c.node.setup.Timeless, "Now has no result in this runtime: count the calls of a Timer")
	return c.node.now
}

// Choose returns one of 0 to n-1. A simulator draws it, an explorer tries each, and a replay
// repeats it.
func (c *Context) Choose(n int) int {
	c.Check(n > 0, "Choose needs at least one choice")
	choice := c.node.setup.Choose(n)
	c.node.effects.Choices = append(c.node.effects.Choices, choice)
	return choice
}

// Check stops the node unless ok is true.
func (c *Context) Check(ok bool, format string, args ...any) {
	if !ok {
		panic(&Bug{Path: c.path, Text: fmt.Sprintf(format, args...)})
	}
}

type bound struct {
	context *Context
	what    string
	limit   int
	count   func() int
}

// Bound declares that count never exceeds limit. Simulators check it after every step.
func (c *Context) Bound(what string, limit int, count func() int) {
	if c.node.setup.Bounds {
		c.node.bounds = append(c.node.bounds, bound{c, what, limit, count})
	}
}

// Note adds a line to the trace.
func (c *Context) Note(format string, args ...any) {
	if c.node.setup.Notes {
		c.node.effects.Notes = append(c.node.effects.Notes, Note{c.path, fmt.Sprintf(format, args...)})
	}
}

// Warn reports a state that needs an operator. A live node logs it, and a trace shows it.
func (c *Context) Warn(format string, args ...any) {
	c.node.effects.Warnings = append(c.node.effects.Warnings, Note{c.path, fmt.Sprintf(format, args...)})
}

// Reach gives the runtime the address of a node. An empty address makes it forget the node.
func (c *Context) Reach(id ID, address string) {
	c.node.effects.Reaches = append(c.node.effects.Reaches, Reach{id, address})
}

// Accuse reports that a node has broken the protocol. A simulator adds the accusation to its
// History, and a live node logs it.
func (c *Context) Accuse(id ID, why string) {
	c.node.effects.Accusations = append(c.node.effects.Accusations, Accusation{c.Self(), id, c.path, why})
}

// register enters a link, timer, store or family in its table, until its scope ends.
func register[T any](c *Context, what string, table map[string]T, path string, value T) {
	if _, taken := table[path]; taken {
		c.Check(false, "a second %s has this path: give it a place of its own with Context.In", what)
	}
	table[path] = value
	c.scope.onEnd(func() { delete(table, path) })
}

// must stops the node on an error.
func (c *Context) must(what string, err error) {
	if err != nil {
		c.Check(false, "%s: %v", what, err)
	}
}
