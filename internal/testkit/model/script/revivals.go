package script

// Revivals is the family of failed orders that an operator restarts, in package runs. An order charges, and ships through a
// chain of children. The last run of the chain has the shipment, which is refused until the first action.
//
//	Root     refunds (it has a compensation), cancelled (during the shipment)
//	Chain    link (is: its ID is fixed, empty, or named after its parent; tail: the link before it ends with a tail call to it)
//	Actions  restart (n: the order, or that link; failed: from the failed step), bulk (all failed runs; force), crash
const Revivals = "revivals"

// The IDs of a link.
const (
	FixedID = "fixed"
	EmptyID = "empty"
	NamedID = "named"
)

func (g *runGenerator) revival(root *Node) {
	g.need("restart", "bulk", "refunds", "cancelled", "force", "failed", "tail")

	// An operator who restarts a child with a fixed ID ships on purpose, so its order has no refund.
	isFixed := g.chance(35)
	isCancelled := g.maybe(root, 35, "cancelled")
	if !isFixed {
		g.maybe(root, 50, "refunds")
	}

	for depth := range g.between(0, 3) {
		link := New("link")
		switch {
		case isFixed:
			link.set("is", FixedID)
		case depth == 0:
			link.set("is", EmptyID)
		default:
			link.set("is", oneOf(g.generator, EmptyID, NamedID))
			g.maybe(link, 40, "tail")
		}
		root.Body = append(root.Body, link)
	}

	links := len(root.Body)
	root.Body = append(root.Body, g.several(1, 4, func() *Node {
		n := g.pick([]choice{{"restart", 5}, {"bulk", 4}, {"crash", 1}})
		switch {
		case n == nil:
		case n.Op == "restart":
			n.set("n", g.between(0, links))
			g.maybe(n, 70, "failed")
		case n.Op == "bulk" && !isCancelled:
			g.maybe(n, 50, "force")
		}
		return n
	})...)
}
