package script

// saga generates an order, and what its customers and its operator do. Some features rule others out, so there are four shapes.
func (g *runGenerator) saga(root *Node) {
	g.need("restore", "lasts")
	switch shape := g.between(1, 10); {
	case shape <= 3:
		g.restartedOrder(root)
	case shape == 4:
		g.replacedOrder(root)
	case shape == 5 && g.on("restore"):
		g.restoredOrder(root)
	default:
		g.mixedOrder(root)
	}
}

// restartedOrder generates an order whose refunds and cleanups work, and any restarts of it and of its inner orders.
func (g *runGenerator) restartedOrder(root *Node) {
	g.need("pay", "prepay", "ship", "restart", "mend", "delegated", "child", "children", "force")
	if g.chance(25) {
		// A compensation would make a restart repeat the prepayment, and a failed All would cancel it halfway.
		g.forbid("pay", "all")
		g.need("cleanup")
		g.prepaid(root)
	} else {
		g.forbid("prepay", "debit", "retry")
	}
	outages := g.several(0, 1, g.interruption)
	if g.chance(30) {
		// A parent would not find the completed order of a generated ID, and would buy its items again.
		g.forbid("anonymous")
		g.need("upwards")
	} else {
		g.forbid("upwards")
	}
	if len(outages) == 0 {
		g.forbid("crashes")
	} else {
		g.maybe(root, 50, "disk", g.between(1, 20))
		// These payments are correct only if the first attempt of their charge returns.
		g.forbid("afterwards", "hurried")
	}
	g.order(root, 1)
	root.Body = append(root.Body, outages...)
	root.Body = append(root.Body, g.several(0, 3, func() *Node {
		if g.on("retry") && g.chance(50) {
			return g.retry()
		}
		return g.restart()
	})...)
}

// prepaid chooses the features of an order without compensations. Its operator forces no repeat of an effect.
func (g *runGenerator) prepaid(root *Node) {
	g.need("debit", "declined", "retry", "brief")
	switch g.between(1, 3) {
	case 1:
		// A retry makes the requests of an activity under new keys.
		g.forbid("retry", "force", "upwards", "answer", "child")
	case 2:
		// A child that has expired runs again with either answer.
		g.forbid("debit", "force", "upwards", "answer")
		g.maybe(root, 100, "brief", briefRetention)
	default:
		g.forbid("debit")
	}
}

// order generates the body of a run. An inner order comes last, because nothing refunds it once it has completed.
func (g *runGenerator) order(n *Node, depth int) {
	g.maybe(n, 25, "locks")
	n.Body = g.several(1, 3, func() *Node {
		return g.purchase(g.pick([]choice{{"pay", 4}, {"prepay", 4}, {"debit", 4}, {"cleanup", 2}, {"all", 3}, {"sleep", 1}}))
	})
	if depth < runDepthMax && g.on("child") && g.chance(50) {
		inner := New("child")
		g.maybe(inner, 30, "anonymous")
		g.order(inner, depth+1)
		n.Body = append(n.Body, inner)
		return
	}
	n.Body = append(n.Body, g.purchases("ship")...)
}

func (g *runGenerator) purchases(ops ...string) (nodes []*Node) {
	for _, op := range ops {
		if g.on(op) {
			nodes = append(nodes, g.purchase(New(op)))
		}
	}
	return nodes
}

func (g *runGenerator) purchase(n *Node) *Node {
	if n == nil {
		return nil
	}
	switch n.Op {
	case "cleanup":
		g.need("activity")
		n.Body = g.purchases("activity")
		return n
	case "all":
		n.Body = g.purchases("pay", oneOf(g.generator, "pay", "ship", "ship"))
		return n
	}
	n.set("for", g.between(200, 4000))
	switch {
	case n.Op == "prepay":
		g.maybe(n, 30, "tombstones")
		g.maybe(n, 30, "shared")
	case n.Op == "debit":
		g.maybe(n, 60, "declined")
	case n.Op != "pay":
	case g.maybe(n, 50, "delegated"):
		_ = g.maybe(n, 25, "hurried") || g.maybe(n, 25, "tombstones")
		g.maybe(n, 30, "shared")
	default:
		g.maybe(n, 50, "afterwards")
	}
	return n
}

func (g *runGenerator) restart() *Node {
	n := g.pick([]choice{{"restart", 1}})
	if n == nil {
		return nil
	}
	g.maybe(n, 70, "mend")
	g.maybe(n, 60, "children")
	g.maybe(n, 50, "answer")
	g.maybe(n, 30, "pause", g.between(1, 130_000))
	g.maybe(n, 50, "crashes")
	upwards := g.maybe(n, 60, "upwards")
	g.maybe(n, 70, "force")
	if !g.maybe(n, 40, "failed") && !upwards { // a refusal would leave a paid order inside of a failed one
		g.maybe(n, 40, "from", g.between(1, 5))
	}
	return n
}
