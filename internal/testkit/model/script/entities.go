package script

import (
	"fmt"
	"slices"
	"strings"
)

// The sizes of the machine, whose states are numbered from 0 and whose messages are m0, m1 and so on.
const (
	States   = 3
	Messages = 3
)

// depthMax bounds chains of messages: the statements at this depth send nothing.
const depthMax = 3

var (
	entityActions = []choice{
		{"call", 12}, {"submit", 16}, {"sleep", 10}, {"raise", 5}, {"announce", 5}, {"read", 3}, {"peek", 1}, {"inspect", 2},
		{"exists", 1}, {"reminders", 1}, {"list", 1}, {"delete", 1}, {"restart", 3}, {"crash", 3}, {"trip", 2}, {"deploy", 6},
		{"hold", 2}, {"redeliver", 2},
	}
	changes = []choice{
		{"add", 8}, {"put", 8}, {"remove", 2}, {"clear", 1}, {"append", 3}, {"truncate", 1}, {"look", 4}, {"fill", 1},
		{"reset", 1}, {"swap", 1},
	}
	sends       = []choice{{"send", 8}, {"announce", 3}}
	reminders   = []choice{{"remind", 6}, {"forget", 2}}
	refusals    = []choice{{"fail", 3}, {"keep", 2}, {"panic", 1}}
	updateEnds  = []choice{{"tail", 3}, {"delete", 3}}
	transitions = []choice{{"goto", 8}, {"push", 3}, {"pop", 2}, {"halt", 3}}
)

type entityGenerator struct {
	*generator
	kinds []string
	lazy  bool // a deployment has had MigrateEntry
}

func (g *entityGenerator) root() *Node {
	g.kinds = oneOf(g.generator, []string{"box"}, []string{"box", "tag"}, []string{"box", "tag"}, []string{"bot"}, []string{"box", "tag", "bot"})
	return g.rootOfKinds()
}

func (g *entityGenerator) rootOfKinds() *Node {
	g.need("submit", "sleep", "add")
	root := New(Entities)
	g.maybe(root, 50, "ttl", oneOf(g.generator, 2500, 8000))
	for _, option := range []string{"strict", "initial", "affinity", "oncreate"} {
		g.maybe(root, 50, option)
	}
	if slices.Contains(g.kinds, "bot") {
		g.need("goto")
		for state := range States {
			root.Body = append(root.Body, g.state(state))
		}
	}
	for range g.between(4, 24) {
		root.Body = append(root.Body, g.actionOf(entityActions))
		if root.Has("ttl") && g.on("call") && g.chance(8) {
			root.Body = append(root.Body, g.heartbeats()...)
		}
	}
	return root
}

// heartbeats returns an update, and then requests that change nothing for longer than the short TTL.
func (g *entityGenerator) heartbeats() (nodes []*Node) {
	to := "to=" + g.entity()
	nodes = []*Node{{Op: "call", Args: []string{to}, Body: []*Node{New("add", "n=1")}}}
	for range 3 {
		nodes = append(nodes, New("sleep", "for=1000"), New("call", to))
	}
	if stop := g.pick([]choice{{"crash", 2}, {"restart", 1}}); stop != nil && g.chance(50) {
		nodes = append(nodes, stop, New("call", to))
	}
	return nodes
}

func (g *entityGenerator) state(number int) *Node {
	state := New("state", fmt.Sprint("is=", number))
	for message := range Messages {
		if g.chance(45) {
			state.set(fmt.Sprint("m", message), oneOf(g.generator, "defer", "defer", "defer", "ignore", "none"))
		}
	}
	for _, op := range []string{"entry", "exit"} {
		if !g.on(op) || g.chance(40) {
			continue
		}
		action := New(op)
		action.Body = g.several(1, 2, func() *Node { return g.statement(g.pick(changes, sends, reminders), "bot/a", depthMax-1) })
		if op == "entry" && number+1 < States && g.chance(15) { // only upwards, so that entries do not loop
			action.Body = append(action.Body, New(oneOf(g.generator, "goto", "push"), fmt.Sprint("is=", number+1)))
		}
		state.Body = append(state.Body, action)
	}
	return state
}

func (g *entityGenerator) target() string { return oneOf(g.generator, g.kinds...) + "/" + g.key() }

// entity returns a target that is no machine.
func (g *entityGenerator) entity() string { return strings.Replace(g.target(), "bot/", "box/", 1) }

func isMachine(target string) bool { return strings.HasPrefix(target, "bot/") }

func (g *entityGenerator) actionOf(choices []choice) *Node {
	n := g.pick(choices)
	switch n.Op {
	case "call":
		g.message(n, g.entity(), 0)
		g.maybe(n, 50, "http")
	case "submit":
		g.statement(n, "", -1)
		g.maybe(n, 30, "http")
	case "raise", "announce":
		g.event(n, 0)
	case "read", "peek":
		n.set("to", g.entity())
	case "inspect", "exists", "reminders", "delete", "list":
		n.set("to", g.target())
	case "sleep":
		n.set("for", g.delay())
	case "hold":
		n.set("to", g.entity())
		n.set("for", oneOf(g.generator, 2000, 6000, 16000))
	case "restart", "crash":
		g.maybe(n, 50, "down", g.delay())
	case "trip":
		n.set("n", g.between(1, 4))
	case "deploy":
		g.deployment(n)
	}
	return n
}

func (g *entityGenerator) deployment(n *Node) {
	g.maybe(n, 70, "root")
	g.maybe(n, 25, "ttl", oneOf(g.generator, 2500, 8000))
	switch {
	case g.maybe(n, 10, "rename", oneOf(g.generator, "state", "input")):
	case g.maybe(n, 15, "deaf"):
	case g.lazy && g.chance(70):
		n.set("lazy")
	case g.maybe(n, 50, "lazy"):
		g.lazy = true
	default:
		g.maybe(n, 50, "move")
		g.maybe(n, 70, "layout", oneOf(g.generator, "plain", "keyed"))
	}
}

// message gives a node a target and the statements of its handler.
func (g *entityGenerator) message(n *Node, to string, depth int) {
	if n.Op != "remind" && n.Op != "next" {
		n.set("to", to)
	}
	if isMachine(to) {
		n.set("message", "m", g.random.IntN(Messages))
	} else {
		g.maybe(n, 60, "creates")
	}
	lists := [][]choice{changes}
	if depth < depthMax {
		lists = append(lists, sends, reminders)
	}
	if depth < depthMax && isMachine(to) {
		lists = append(lists, []choice{{"next", 3}})
	}
	n.Body = g.several(0, 3, func() *Node { return g.statement(g.pick(lists...), to, depth) })
	switch {
	case depth >= depthMax:
	case isMachine(to) && g.chance(60):
		n.Body = append(n.Body, g.several(1, 1, func() *Node { return g.statement(g.pick(transitions), to, depth) })...)
	case !isMachine(to) && g.chance(20):
		n.Body = append(n.Body, g.several(1, 1, func() *Node { return g.statement(g.pick(updateEnds), to, depth) })...)
	}
	g.refusal(n, 15)
}

func (g *entityGenerator) refusal(n *Node, percent int) {
	if refusal := g.pick(refusals); refusal != nil && g.chance(percent) {
		g.maybe(refusal, 50, "odd")
		n.Body = append(n.Body, refusal)
	}
}

func (g *entityGenerator) event(n *Node, depth int) {
	n.set("keys", g.someOf(g.entity))
	lists := [][]choice{changes}
	if depth < depthMax-1 {
		lists = append(lists, sends)
	}
	n.Body = g.several(1, 3, func() *Node { return g.statement(g.pick(lists...), "", depth+1) })
	g.refusal(n, 25)
}

// statement gives a node its arguments and its body. The handler of self runs it.
func (g *entityGenerator) statement(n *Node, self string, depth int) *Node {
	if n == nil {
		return nil
	}
	switch n.Op {
	case "add", "append":
		n.set("n", g.between(1, 9))
	case "put", "remove", "clear", "look", "fill", "reset":
		g.collection(n)
	case "send", "submit":
		to := g.target()
		g.message(n, to, depth+1)
		g.maybe(n, 30, "after", g.delay())
		g.maybe(n, 20, "absolute")
		if !isMachine(to) && !n.Has("after") {
			g.maybe(n, 10, "deadline", g.delay())
		}
	case "tail":
		g.message(n, g.entity(), depth+1)
	case "next":
		g.message(n, self, depth+1)
	case "announce":
		g.event(n, depth+1)
	case "remind":
		n.set("name", oneOf(g.generator, "r", "s"))
		n.set("for", g.delay())
		if !isMachine(self) && n.Int("for") >= 3000 && g.maybe(n, 40, "every") {
			depth = depthMax
		}
		g.message(n, self, depth+1)
		if n.Has("every") { // each firing would keep the entity busy until the next one
			n.Body = slices.DeleteFunc(n.Body, func(s *Node) bool { return s.Op == "panic" })
		}
	case "forget":
		n.set("name", oneOf(g.generator, "r", "s"))
	case "goto", "push":
		n.set("is", g.random.IntN(States))
	}
	return n
}

func (g *entityGenerator) collection(n *Node) {
	g.maybe(n, 25, "paid")
	key := oneOf(g.generator, "x", "y", "z")
	switch n.Op {
	case "put":
		n.set("key", key)
		n.set("n", g.between(1, 9))
	case "remove":
		n.set("key", key)
	case "look":
		g.maybe(n, 30, "from", key)
		g.maybe(n, 30, "before", oneOf(g.generator, "y", "z"))
		g.maybe(n, 30, "backward")
	}
}
