package script

import "slices"

// pass generates the body of a loop that does not fail, and changes that arrive at any time.
func (g *runGenerator) pass(root *Node) {
	g.forbid("refused", "down", "within", "series")
	g.need("spoils")
	if g.maybe(root, 25, "spoils", g.between(1, 3)) {
		g.forbid("asks") // A parked loop answers none.
	}
	g.need("cleanup", "change", "asks")
	g.statements = slices.Concat(awaitedWork, localWork, childRuns, []choice{{"cleanup", 6}, {"start", 2}, {"select", 2}})
	g.maybe(root, 30, "disk", 20)
	g.program(root)
	root.Body = append(root.Body, g.several(3, 8, func() *Node {
		n := g.pick([]choice{{"change", 12}, {"crash", 1}, {"stop", 1}})
		if n != nil {
			n.set("for", g.between(1, 4000))
			_ = n.Op == "change" && g.maybe(n, 40, "asks")
		}
		return n
	})...)
}
