package script

import (
	"fmt"
	"slices"
	"strings"
)

// nestingMax bounds the depth of children and strands.
const nestingMax = 2

// Patience is the timeout in milliseconds of a wait for a child with the argument helps.
const Patience = 240_000

var (
	workflowActions = []choice{
		{"start", 10}, {"sleep", 14}, {"signal", 4}, {"cancel", 4}, {"terminate", 1}, {"pause", 3}, {"resume", 3}, {"retry", 4},
		{"interrupt", 2}, {"restart", 2}, {"crash", 2}, {"deploy", 4}, {"write", 2}, {"query", 1}, {"resolve", 1},
	}
	startable = []choice{{"call", 8}, {"activity", 8}}
	plain     = []choice{{"send", 5}, {"sleep", 7}, {"step", 2}, {"read", 2}, {"raise", 2}, {"post", 1}}
	values    = []choice{{"id", 5}, {"rand", 2}, {"now", 1}}
	children  = []choice{{"child", 8}}
	nested    = []choice{{"spawn", 2}, {"go", 3}, {"all", 4}, {"any", 1}, {"select", 1}, {"patch", 5}}
	families  = []choice{{"cousins", 5}, {"handshake", 5}, {"meeting", 5}}
	mainOnly  = []choice{
		{"undo", 7}, {"cleanup", 2}, {"receive", 3}, {"promise", 1}, {"signal", 2}, {"join", 2}, {"await", 2}, {"finish", 1}, {"announce", 1},
	}
)

type workflowGenerator struct {
	*generator
	runs    []string
	started []string // by the client
	helped  bool     // the case has a child with helps; two could wait for each other
}

// scope describes the place of a statement.
type scope struct {
	depth  int
	strand bool
	held   []string // by the run or its parent
	locked bool     // the run or an ancestor has locks

	blocks    int  // the number of scopes, shields and guards around it
	stoppable bool // one of them is a scope
	guarded   bool // one of them is a guard
}

func (g *workflowGenerator) root() *Node {
	g.need("start", "sleep", oneOf(g.generator, "call", "activity"))
	root := New(Workflows)
	g.maybe(root, 5, "twice")
	root.Body = []*Node{g.start()}
	for range g.between(2, 14) {
		root.Body = append(root.Body, g.action()...)
	}
	if g.on("retry") {
		root.Body = append(root.Body, New("sleep", "for=8000"), New("mend"), New("retry", "to="+oneOf(g.generator, g.started...)))
	}
	return root
}

func (g *workflowGenerator) start() *Node {
	n := g.run(New("start"), scope{})
	g.maybe(n, 10, "after", g.delay())
	g.started = append(g.started, n.Word("run"))
	return n
}

func (g *workflowGenerator) anyRun() string {
	if g.chance(70) {
		return oneOf(g.generator, g.started...)
	}
	return oneOf(g.generator, g.runs...)
}

func (g *workflowGenerator) action() []*Node {
	n := g.pick(workflowActions)
	switch n.Op {
	case "start":
		return []*Node{g.start()}
	case "sleep":
		n.set("for", g.delay())
	case "restart", "crash":
		g.maybe(n, 50, "down", g.delay())
	case "write":
		n.set("key", g.key())
	case "deploy":
	default:
		n.set("to", g.anyRun())
	}
	if n.Op == "pause" && g.on("cancel") && g.chance(50) { // the cancellation then arrives together with outcomes
		return []*Node{n, New("sleep", "for=3000"), New("cancel", n.Args...)}
	}
	return []*Node{n}
}

// run gives a node a name, locks, and the statements of its workflow function.
func (g *workflowGenerator) run(n *Node, parent scope) *Node {
	g.name(n)
	s := scope{depth: parent.depth, locked: parent.locked}
	keys := g.someOf(func() string { return g.keyIn(parent) })
	switch {
	case g.maybe(n, 60, "locks", keys), len(parent.held) > 0 && g.maybe(n, 50, "requires", keys), g.maybe(n, 25, "shares", keys):
		s.held = strings.Split(keys, ",")
		s.locked = true
	}
	n.Body = g.several(1, 6-2*s.depth, func() *Node { return g.statement(s) })
	switch {
	case g.on("fail") && g.chance(25):
		fail := New("fail")
		g.maybe(fail, 20, "panic")
		n.Body = append(n.Body, fail)
	case g.on("handover") && !s.locked && s.depth < nestingMax && g.chance(15):
		n.Body = append(n.Body, g.run(New("handover"), scope{depth: s.depth + 1}))
	}
	return n
}

func (g *workflowGenerator) name(n *Node) {
	name := fmt.Sprint("r", len(g.runs)+1)
	g.runs = append(g.runs, name)
	n.set("run", name)
}

// keyIn returns a key that is mostly one of those that are held.
func (g *workflowGenerator) keyIn(s scope) string {
	if len(s.held) > 0 && g.chance(90) {
		return oneOf(g.generator, s.held...)
	}
	return g.key()
}

func (g *workflowGenerator) statement(s scope) *Node {
	lists := [][]choice{startable, plain, values}
	if s.depth < nestingMax {
		lists = append(lists, children, nested)
	}
	if !s.strand {
		lists = append(lists, mainOnly)
	}
	lists = append(lists, scopeChoices(s))
	if len(s.held) > 0 && s.depth == 0 && g.on("child") {
		lists = append(lists, families)
	}
	n := g.complete(g.pick(lists...), s)
	if n == nil {
		return nil
	}
	g.maybe(n, 10, "label")
	if slices.Contains([]string{"call", "activity", "child", "go"}, n.Op) && g.maybe(n, 30, "async") {
		return n
	}
	if slices.Contains([]string{"call", "activity", "child", "step", "raise", "sleep", "all"}, n.Op) {
		g.maybe(n, 35, "tolerate")
	}
	return n
}

// complete gives a statement its arguments and its body. It returns nil if the statement has no place here.
func (g *workflowGenerator) complete(n *Node, s scope) *Node {
	switch {
	case n == nil, n.Op == "announce" && s.locked, n.Op == "join" && len(g.started) == 0:
		return nil
	}
	switch n.Op {
	case "call", "send", "read", "raise", "announce":
		g.request(n, s)
	case "activity":
		g.activity(n)
	case "step":
		g.maybe(n, 20, "refuse")
	case "sleep":
		n.set("for", g.delay())
		g.maybe(n, 20, "absolute")
	case "receive":
		n.set("for", g.delay())
	case "promise":
		n.set("for", g.delay())
		g.maybe(n, 50, "twin")
	case "signal":
		n.set("to", oneOf(g.generator, g.runs...))
	case "join":
		n.set("to", oneOf(g.generator, g.started...))
	case "id", "rand":
		g.change(n)
	case "cousins", "handshake", "meeting":
		return g.family(n.Op, s)
	case "scope", "shield", "guard":
		return g.block(n, s)
	default:
		g.nest(n, s)
	}
	return n
}

// change lets one of the first deployments add or remove a statement.
func (g *workflowGenerator) change(n *Node) {
	if !g.maybe(n, 35, "added", g.between(1, 2)) {
		g.maybe(n, 25, "removed", g.between(1, 2))
	}
}

func (g *workflowGenerator) request(n *Node, s scope) {
	if n.Op == "raise" || n.Op == "announce" {
		n.set("keys", g.someOf(func() string { return g.keyIn(s) }))
	} else {
		n.set("key", g.keyIn(s))
	}
	if n.Op == "send" {
		g.maybe(n, 15, "after", g.delay())
	}
	if n.Op != "read" && g.maybe(n, 15, "refuse") {
		return
	}
	if (n.Op == "call" || n.Op == "send") && g.on("tail") && g.chance(30) {
		tail := New("tail", "key="+g.keyIn(s))
		g.maybe(tail, 40, "refuse")
		n.Body = []*Node{tail}
	}
}

func (g *workflowGenerator) activity(n *Node) {
	g.maybe(n, 25, "refuse")
	if g.maybe(n, 10, "local") || g.maybe(n, 1, "huge") {
		return
	}
	g.maybe(n, 30, "flaky")
	if g.on("count") && g.chance(20) {
		n.Body = g.several(2, 4, func() *Node { return New("count") })
	}
	if g.maybe(n, 60, "takes", oneOf(g.generator, 500, 1000, 2500)) && !g.maybe(n, 40, "deaf") {
		g.maybe(n, 40, "early")
		g.maybe(n, 25, "timeout")
	}
}

func (g *workflowGenerator) nest(n *Node, s scope) {
	inner := s
	inner.depth++
	inner.strand = true
	switch n.Op {
	case "child":
		g.run(n, inner)
		if !g.maybe(n, 30, "abandon") {
			g.maybe(n, 30, "wait")
		}
	case "spawn":
		g.run(n, scope{depth: inner.depth})
	case "go":
		n.Body = g.several(1, 3, func() *Node { return g.statement(inner) })
	case "all", "any", "select":
		n.Body = g.several(2, 3, func() *Node { return g.complete(g.pick(startable, children), s) })
	case "patch":
		n.set("name", oneOf(g.generator, "p", "q"))
		g.change(n)
		n.Body = g.several(0, 2, func() *Node { return g.complete(g.pick(startable, plain), inner) })
	case "undo", "cleanup":
		n.Body = g.several(1, 2, func() *Node { return g.complete(g.pick(startable, plain), inner) })
		g.timedUndo(n)
	}
}
