package script

// This file generates the cases in which an ID gets another run.

var reuseActions = []choice{
	{"open", 8}, {"call", 6}, {"post", 2}, {"retry", 3}, {"finish", 8}, {"cancel", 1}, {"terminate", 1}, {"leave", 2}, {"crash", 1}, {"stop", 1},
}

// The names of the conditional policies.
const (
	RejectIfOpen  = "reject_if_open"
	RenewIfFailed = "renew_if_failed"
)

// The events after which a run of a reused ID fails.
const (
	AfterTimeout       = "timeout"        // of an ordinary activity
	AfterDoubt         = "doubt"          // the timeout of an activity with AtMostOnce
	AfterRefund        = "refund"         // a compensation succeeds
	AfterRefusedRefund = "refused_refund" // a compensation fails
	AfterCancellation  = "cancellation"   // the run answers it with an error of its own
)

// policy may give a child a conditional policy.
func (g *runGenerator) policy(child *Node, percent int) {
	g.maybe(child, percent, "policy", oneOf(g.generator, RejectIfOpen, RenewIfFailed))
}

// reuse generates starts of one ID by clients, parents and handlers, and ends its runs in all four ways.
func (g *runGenerator) reuse(root *Node) {
	g.need("open", "finish", "fails", "after")
	g.maybe(root, 50, "disk", 20)
	root.Body = g.several(6, 18, func() *Node {
		n := g.pick(reuseActions)
		if n == nil {
			return nil
		}
		switch n.Op {
		case "open", "post":
			n.set("policy", oneOf(g.generator, RejectIfOpen, RejectIfOpen, RenewIfFailed, RenewIfFailed, "renew"))
			n.set("input", g.between(1, 2))
		case "call":
			n.set("policy", oneOf(g.generator, RejectIfOpen, RejectIfOpen, RenewIfFailed, RenewIfFailed, "attach", "reject"))
			n.set("input", g.between(1, 2))
		case "finish":
			if g.maybe(n, 70, "fails") {
				g.maybe(n, 60, "after", oneOf(g.generator, AfterTimeout, AfterDoubt, AfterRefund, AfterRefusedRefund, AfterCancellation))
			}
		case "retry", "leave":
			n.set("n", g.between(0, 9))
		}
		return n
	})
}
