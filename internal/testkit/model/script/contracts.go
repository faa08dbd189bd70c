package script

var contractActions = []choice{{"take", 4}, {"give", 4}, {"upgrade", 4}, {"crash", 1}}

// contract generates orders that call a second application, and between them deployments of either side alone.
func (g *runGenerator) contract(root *Node) {
	g.need("upgrade", Far, "type", oneOf(g.generator, "take", "give"))
	root.Body = g.several(4, 12, g.contractAction)
}

func (g *runGenerator) contractAction() *Node {
	n := g.pick(contractActions)
	if n == nil {
		return nil
	}

	switch n.Op {
	case "upgrade":
		g.maybe(n, 50, Far)
		g.maybe(n, 85, "type", oneOf(g.generator, "grown", "renamed", "retyped"))
	case "take":
		g.maybe(n, 70, "by", oneOf(g.generator, "send", "child"))
		g.maybe(n, 30, "zero")
	case "give":
		g.maybe(n, 70, "by", oneOf(g.generator, "read", "child"))
		g.maybe(n, 30, "late")
		g.maybe(n, 30, "lingers")
	}
	return n
}
