package script

import "slices"

// status generates an order whose refunds and cleanups may be refused, and what its operator does to it.
func (g *runGenerator) status(root *Node) {
	g.need("pay", "sweep", "cancel", "stuck", "refused", "repair", "activity", "proxied", "denied", "grouped", "transfer", "stepped")
	g.maybe(root, 30, "nested")
	g.maybe(root, 30, "disk", 20)

	root.Body = g.several(2, 4, func() *Node {
		n := g.pick([]choice{{"pay", 4}, {"sweep", 3}, {"activity", 4}, {"sleep", 2}})
		if n == nil {
			return nil
		}
		n.set("for", g.between(200, 3000))
		switch n.Op {
		case "pay":
			g.maybe(n, 50, "stuck")
		case "sweep":
			g.maybe(n, 60, "refused")
		case "activity":
			_ = g.maybe(n, 30, "refused") || g.maybe(n, 90, oneOf(g.generator, "proxied", "denied", "grouped"))
		}
		return n
	})

	if g.on("transfer") && g.chance(70) {
		transfer := New("transfer")
		g.maybe(transfer, 70, "stepped")
		g.maybe(transfer, 50, "awaited")
		root.Body = slices.Insert(root.Body, g.between(0, len(root.Body)), transfer)
	}

	// After a crash, a cancelled run may give up an activity, and no restart keeps a step without a result.
	actions := []string{"crash", "cancel"}
	if !g.maybe(root, 50, "repair") {
		actions = append(actions, "crash")
	}
	for _, op := range actions {
		if g.on(op) && g.chance(50) {
			action := New(op)
			action.set("for", g.between(1, 2500))
			root.Body = append(root.Body, action)
		}
	}
}
