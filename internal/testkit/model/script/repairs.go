package script

// repair generates a payroll whose wires run at most once, and restarts from its failed step.
func (g *runGenerator) repair(root *Node) {
	g.need("wire", "bill", "ship", "batch", "force", "mend", "anonymous", "policy", "denied")
	g.maybe(root, 20, "locks")
	if g.maybe(root, 30, "refunds") { // a compensation covers all later steps, so it must not precede a wire that stays
		g.forbid("child", "bill")
	}
	root.Body = g.payroll(1)
	if g.on("crash") && g.chance(60) {
		crash := New("crash")
		crash.set("n", 1)
		crash.set("late", g.between(1, 5000))
		root.Body = append(root.Body, crash)
	}
	root.Body = append(root.Body, g.several(1, 2, func() *Node {
		n := New("repair")
		g.maybe(n, 75, "force")
		g.maybe(n, 70, "mend")
		g.maybe(n, 40, "children")
		g.maybe(n, 40, "answer")
		return n
	})...)
}

func (g *runGenerator) payroll(depth int) []*Node {
	return g.several(2, 3, func() *Node {
		choices := []choice{{"wire", 6}, {"bill", 4}, {"ship", 2}, {"sweep", 2}}
		if depth < runDepthMax {
			choices = append(choices, choice{"batch", 4}, choice{"child", 3})
		}
		n := g.pick(choices)
		switch {
		case n == nil:
		case n.Op == "batch" || n.Op == "child":
			if n.Op == "child" {
				g.maybe(n, 40, "anonymous")
				g.policy(n, 60)
			}
			n.Body = g.payroll(depth + 1)
		default:
			if n.Op == "bill" {
				g.maybe(n, 30, "local")
				g.maybe(n, 60, "denied")
			}
			n.set("for", g.between(100, 3000))
		}
		return n
	})
}
