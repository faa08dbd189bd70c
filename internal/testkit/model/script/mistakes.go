package script

// This file generates programs in which mistakes stand next to the right code that resembles them.

// Mistakes is the family of such programs, in package runs.
const Mistakes = "mistakes"

var mistakeStatements = []choice{{"order", 6}, {"sum", 2}, {"post", 2}, {"linger", 1}, {"crash", 1}}

// mistake generates the body of each round of a loop, of a chain of tail calls, or of the runs of one ID.
func (g *runGenerator) mistake(root *Node) {
	g.need("order", "fixed")
	root.set("rounds", oneOf(g.generator, "passes", "tails", "runs"))
	g.maybe(root, 40, "retried")
	g.maybe(root, 40, Far)
	root.Body = g.several(2, 5, func() *Node {
		n := g.pick(mistakeStatements)
		switch {
		case n == nil:
		case n.Op == "order":
			_ = g.maybe(n, 50, "fixed") && g.maybe(n, 30, "attach")
			_ = g.maybe(n, 30, "twice") || g.maybe(n, 30, "announced")
		case n.Op == "sum":
			g.maybe(n, 50, "keeps")
		case n.Op == "post":
			g.maybe(n, 50, "keyed")
		case n.Op == "crash":
			n.set("for", g.between(1, 8000))
		}
		return n
	})

	// Any wait after its start would let this activity begin.
	if g.on("receipt") {
		receipt := New("receipt")
		_ = g.maybe(receipt, 50, "dropped") || g.maybe(receipt, 50, "stopped")
		root.Body = append(root.Body, receipt)
	}
}
