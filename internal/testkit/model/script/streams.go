package script

import "fmt"

// Streams is the family of cases whose activities write to a stream. Package pieces describes its nodes.
const Streams = "streams"

var (
	streamActions = []choice{
		{"start", 8}, {"sleep", 14}, {"follow", 5}, {"restart", 3}, {"crash", 4}, {"cancel", 2}, {"retry", 2}, {"delete", 2}, {"erase", 1},
	}
	writings = []choice{{"write", 10}, {"sleep", 8}, {"close", 2}, {"reopen", 1}, {"oversize", 1}}
)

type streamGenerator struct {
	*generator
	runs []string
}

func (g *streamGenerator) root() *Node {
	g.need("start", "sleep", "write")
	root := New(Streams)
	g.maybe(root, 30, "keep", oneOf(g.generator, 1, 3, 8))
	root.Body = append([]*Node{g.start()}, g.several(2, 12, g.action)...)
	return root
}

func (g *streamGenerator) action() *Node {
	n := g.pick(streamActions)
	switch n.Op {
	case "start":
		return g.start()
	case "sleep":
		n.set("for", oneOf(g.generator, 20, 60, g.delay()))
	case "restart", "crash":
		g.maybe(n, 50, "down", g.delay())
	case "cancel", "retry":
		n.set("to", oneOf(g.generator, g.runs...))
	default:
		n.set("key", g.key())
	}
	return n
}

func (g *streamGenerator) start() *Node {
	name := fmt.Sprint("r", len(g.runs)+1)
	g.runs = append(g.runs, name)
	n := New("start", "run="+name, "key="+g.key())
	n.Body = g.several(1, 3, g.execution)
	return n
}

func (g *streamGenerator) execution() *Node {
	n := New("execution")
	if g.maybe(n, 40, "deaf") {
		g.maybe(n, 40, "late", g.delay())
	}
	g.maybe(n, 50, "fails")
	g.maybe(n, 15, "unclosed")
	n.Body = g.several(1, 6, g.writing)
	return n
}

func (g *streamGenerator) writing() *Node {
	n := g.pick(writings)
	switch n.Op {
	case "write":
		n.set("n", g.between(1, 5))
		g.maybe(n, 15, "wide")
	case "sleep":
		n.set("for", oneOf(g.generator, 20, 60, g.delay()))
	}
	return n
}
