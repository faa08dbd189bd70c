package script

// This file generates programs in which mistakes stand next to the right code that resembles them.

// Mistakes is the family of such programs, in package runs.
const Mistakes = "mistakes"

// RoundRetention is the retention of a round that is a run, in milliseconds. Its children are kept for a year.
const RoundRetention = 3_600_000

// Pauses that outlast the memory of a child, in milliseconds.
const (
	pastRetention   = 2 * RoundRetention
	pastRemoteChild = 8 * 24 * 3_600_000
)

var mistakeStatements = []choice{{"order", 6}, {"sum", 2}, {"post", 2}, {"linger", 1}, {"crash", 1}}

// mistake generates the body of each round of a loop, of a chain of tail calls, or of the runs of one ID.
func (g *runGenerator) mistake(root *Node) {
	g.need("order", "fixed", "apart", "announced", Far)
	root.set("rounds", oneOf(g.generator, "passes", "tails", "runs"))
	g.maybe(root, 40, "retried")
	apart := pastRetention
	if g.maybe(root, 40, Far) && g.chance(25) { // Days are slow to pass.
		apart = pastRemoteChild
	}
	g.maybe(root, 60, "apart", apart)
	root.Body = g.several(2, 5, func() *Node {
		n := g.pick(mistakeStatements)
		switch {
		case n == nil:
		case n.Op == "order":
			_ = g.maybe(n, 50, "fixed") && g.maybe(n, 30, "attach")
			_ = g.maybe(n, 30, "twice") || g.maybe(n, 60, "announced", oneOf(g.generator, 1000, pastRetention))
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
