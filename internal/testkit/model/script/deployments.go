package script

var (
	harmlessChanges = []choice{{"add", 2}, {"remove", 2}, {"recase", 1}, {"retag", 1}, {"alias", 1}}
	storedValues    = []choice{{"call", 3}, {"send", 3}, {"own", 1}, {"put", 1}, {"append", 1}, {"signal", 1}}
)

// deployment generates requests, and between them deployments that each make a single change.
func (g *runGenerator) deployment(root *Node) {
	g.need("send", "old", "delayed", oneOf(g.generator, harmlessChanges...).op)
	root.Body = g.several(1, 3, g.storedValue)
	for _, change := range g.several(1, 3, func() *Node { return g.pick(harmlessChanges) }) {
		switch change.Op {
		case "add":
			change.set("name", oneOf(g.generator, "Note", "Note", "Fax"))
		case "remove":
			change.set("name", oneOf(g.generator, "Fax", "Fax", "Note"))
		}
		root.Body = append(root.Body, change)
		root.Body = append(root.Body, g.several(0, 2, g.storedValue)...)
	}
	if g.on("rotate") {
		root.Body = append(root.Body, New("append"), New("rotate"))
	}
}

func (g *runGenerator) storedValue() *Node {
	n := g.pick(storedValues)
	if n != nil && n.Contains("call", "send", "signal") {
		g.maybe(n, 50, "old", g.between(1, 3))
		if n.Op != "call" {
			g.maybe(n, 50, "delayed")
		}
	}
	return n
}
