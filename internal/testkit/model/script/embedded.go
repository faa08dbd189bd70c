package script

// This file generates the cases of a server inside a service: carried headers, drains and renewals.

var conversation = []choice{{"say", 6}, {"open", 3}, {"nudge", 3}, {"retry", 5}, {"terminate", 1}, {"crash", 1}, {"stop", 1}}

// carrier generates any program, or a saga with its restarts, because the law of headers has no conditions.
func (g *runGenerator) carrier(root *Node) {
	if g.chance(30) {
		g.saga(root)
	} else {
		g.clock(root)
	}
}

// drain generates an outage in which each end of a server follows a drain.
func (g *runGenerator) drain(root *Node) {
	g.outage(root)
	for _, n := range root.Body {
		if n.Op == "crash" || n.Op == "stop" {
			n.Op = "drain"
		}
	}
}

// renewal generates requests to one ID, and retries of earlier ones.
func (g *runGenerator) renewal(root *Node) {
	g.need("say", "retry", "last")
	g.maybe(root, 50, "disk", 20)
	root.Body = g.several(4, 14, func() *Node {
		n := g.pick(conversation)
		switch {
		case n == nil:
		case n.Op == "say":
			g.maybe(n, 40, "last")
		case n.Op == "retry":
			n.set("n", g.between(0, 9))
		}
		return n
	})
}
