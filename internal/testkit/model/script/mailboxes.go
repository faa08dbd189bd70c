package script

// This file generates the cases of signals that start their run.

var mailboxActions = []choice{{"signal", 12}, {"retry", 2}, {"approve", 2}, {"cancel", 1}, {"terminate", 1}, {"crash", 1}, {"stop", 1}}

// mailbox generates a workflow that works off its signals, and signals that arrive at any time.
func (g *runGenerator) mailbox(root *Node) {
	g.need("signal")
	root.set("takes", oneOf(g.generator, "one", "ready", "ready", "quiet"))
	g.maybe(root, 80, "work", oneOf(g.generator, 2, 300, 2500))
	g.maybe(root, 60, "cleanup", oneOf(g.generator, 5, 400, 3000))
	g.maybe(root, 40, "disk", 20)
	g.maybe(root, 20, "again")
	g.maybe(root, 15, "deaf")
	if g.chance(40) { // the law then allows no dead letter
		g.forbid("fails", "cancel", "terminate", "unsought")
	}

	root.Body = g.several(4, 14, func() *Node {
		n := g.pick(mailboxActions)
		if n == nil {
			return nil
		}
		n.set("for", oneOf(g.generator, 0, 1, g.between(1, 50), g.between(1, 4000)))
		switch n.Op {
		case "retry":
			n.set("n", g.between(0, 9))
		case "signal":
			g.maybe(n, 40, "by", oneOf(g.generator, "workflow", "entity"))
			_ = g.maybe(n, 3, "flood", 300) || g.maybe(n, 3, "heavy", 8) || g.maybe(n, 25, "burst", g.between(2, 6))
			g.maybe(n, 15, "delayed", g.delay())
			g.maybe(n, 15, "fails")
			g.maybe(n, 15, "unsought")
		}
		return n
	})
	g.maybe(root, 60, Far)
}
