package script

import "slices"

// This file generates orders that register each refund after its payment, and are cancelled at any time.

var (
	// The ways to pay that survive a crash, and those whose attempt a crash can lose.
	storedPayments    = []choice{{"withdraw", 4}, {"levy", 2}, {"subcontract", 4}}
	attemptedPayments = []choice{{"charge", 5}, {"swipe", 2}}

	orderActions = []choice{{"crash", 1}, {"stop", 1}}
)

// cancellation generates an order, and its cancellation between outages.
func (g *runGenerator) cancellation(root *Node) {
	g.need("withdraw", "charge", "cancel")
	if g.maybe(root, 40, Far) {
		g.forbid("levy")
	}
	g.maybe(root, 30, "disk", 20)

	payments := slices.Concat(storedPayments, attemptedPayments)
	outages := g.several(0, 2, func() *Node { return g.pick(orderActions) })
	if len(outages) > 0 {
		payments = storedPayments
	}

	var longest int
	pay := func() *Node {
		n := g.payment(payments)
		if n != nil {
			longest = max(longest, n.Int("for"))
		}
		return n
	}
	root.Body = g.several(1, 3, func() *Node {
		group := g.pick([]choice{{"all", 2}, {"beside", 2}})
		if group == nil || g.chance(60) {
			return pay()
		}
		group.Body = g.several(1, 3, pay)
		return group
	})
	if g.on("sleep") && g.chance(60) {
		root.Body = append(root.Body, New("sleep", "for=60000"))
	}

	at := g.between(0, len(outages))
	for _, n := range slices.Insert(outages, at, New("cancel")) {
		n.set("for", g.between(1, max(1, longest/oneOf(g.generator, 1, 1, 4))))
		if n.Op != "cancel" {
			g.maybe(n, 40, "lasts", oneOf(g.generator, 2000, 50_000))
			g.maybe(n, 50, "there")
		}
		root.Body = append(root.Body, n)
	}
	g.maybe(root, 40, "looks")
	g.maybe(root, 40, "hands_over")
	g.maybe(root, 25, "quotes")
}

// payment returns one of some ways to pay, or nil. An attempt ends within its grace, and the others often take longer
// than any bound.
func (g *runGenerator) payment(ways []choice) *Node {
	n := g.pick(ways)
	if n == nil {
		return nil
	}

	takes := g.between(200, 9000)
	if n.Op != "charge" && n.Op != "swipe" && g.chance(50) {
		takes = g.between(45_000, 120_000)
	}
	n.set("for", takes)
	_ = n.Op == "subcontract" && g.maybe(n, 40, "lingers")
	return n
}
