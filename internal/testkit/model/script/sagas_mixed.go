package script

import "slices"

// This file generates the sagas in which all features meet. Package runs has the code of each leg.

// Times in milliseconds.
const (
	briefRetention    = 20_000 // of children, so that they expire before their order
	fleetingRetention = 90_000 // of orders; it exceeds an outage and the time between two looks of the operator
	longestLock       = 55_000 // exceeds each bound of a wait for stopped work
	anHour            = 3_600_000
)

var (
	effectLegs = []choice{{"charge", 6}, {"withdraw", 5}, {"subcontract", 5}, {"transfer", 2}, {"wire", 3}, {"mail", 1}}
	idleLegs   = []choice{{"sleep", 1}, {"approval", 2}, {"consent", 2}}

	// The actions that fall into a run, and those that follow its end.
	disturbances = []choice{{"cancel", 6}, {"crash", 3}, {"stop", 1}, {"suspend", 1}}
	sequels      = []choice{{"restart", 6}, {"bulk", 2}, {"retry", 4}, {"order", 3}, {"rush", 1}, {"repeat", 3}, {"wait", 1}}
)

// mixedOrder generates an order with any legs and actions, as far as they are right together.
func (g *runGenerator) mixedOrder(root *Node) {
	g.need("charge", "all", "ship", "declined", "cancel", "restart", "failed", "force", "mend")

	// Force with the number of a step can run a refund twice. An inner order that is restarted alone buys its items on purpose.
	g.forbid("from", "upwards", "replace")
	if g.on("bulk") {
		g.forbid("child")
	}
	if g.on("mail") && g.chance(30) {
		g.forbid("crash", "stop", "crashes") // a repeated attempt sends its mails again
	} else {
		g.forbid("mail")
	}

	g.sagaOptions(root)
	g.legs(root, 1)
	span := timeOf(root)
	g.maybe(root, 30, "limit", g.between(1, span))
	g.customersAndOperator(root, span)
}

// sagaOptions chooses the options of the root, and rules out the legs that Holdfast would refuse with them.
func (g *runGenerator) sagaOptions(root *Node) {
	g.maybe(root, 30, "disk", 20)
	g.maybe(root, 40, "brief", briefRetention)
	if g.maybe(root, 20, "fleeting", fleetingRetention) {
		g.forbid("pause")
	}

	switch {
	case g.maybe(root, 30, Far):
		// The guide gives each remote child a new ID, and the person who approves has no client of the other application.
		g.forbid("event", "fixed", "transfer", "awaits")
	case g.maybe(root, 25, "locks"):
		g.forbid("withdraw", "transfer", "consent")
	}

	switch {
	case g.maybe(root, 15, "pass"):
		g.forbid("consent") // the signal is one of the plain workflow
	case g.maybe(root, 15, "again"):
	case g.maybe(root, 15, "tail"):
		g.forbid("deliver", "child") // nothing undoes those if a cancellation refuses the tail call
	}
}

// legs generates the body of a run. A leg that nothing undoes comes last.
func (g *runGenerator) legs(n *Node, depth int) {
	n.Body = g.several(1, 3, func() *Node {
		group := g.pick([]choice{{"all", 3}, {"scope", 1}})
		if group == nil || g.chance(65) {
			return g.leg(g.pick(effectLegs, idleLegs))
		}

		group.Body = g.several(1, 3, func() *Node { return g.leg(g.pick(effectLegs, []choice{{"ship", 3}})) })
		if group.Op == "scope" {
			group.set("for", g.between(1, 2*timeOf(group)))
		}
		return group
	})

	last := g.pick([]choice{{"ship", 4}, {"deliver", 4}, {"child", 2}, {"sleep", 2}})
	switch {
	case last == nil || (last.Op == "child" && depth == 2):
	case last.Op == "child":
		// The operator repairs only the outer order, and signals only that.
		g.forbid("stuck", "consent")
		g.maybe(last, 50, "anonymous")
		g.legs(last, depth+1)
		n.Body = append(n.Body, last)
	default:
		n.Body = append(n.Body, g.leg(last))
	}
}

// leg gives a leg, which may be nil, its arguments.
func (g *runGenerator) leg(n *Node) *Node {
	if n == nil {
		return nil
	}

	takes := g.between(200, 9000)
	switch n.Op {
	case "consent":
		return n
	case "mail":
		n.set("n", g.between(2, 5))
		return n
	case "approval":
		g.maybe(n, 70, "reminds", oneOf(g.generator, 1000, anHour))
		return n
	case "withdraw":
		takes = oneOf(g.generator, takes, g.between(45_000, longestLock))
		_ = g.maybe(n, 25, "event") || g.raceWait(n)
	case "charge":
		g.answers(n)
		g.maybe(n, 35, "stuck")
		_ = g.maybe(n, 15, "steps") || g.maybe(n, 10, "local")
	case "wire":
		g.maybe(n, 25, "lossy")
		g.maybe(n, 50, "timeout", g.between(100, 9000))
	case "subcontract", "transfer", "deliver":
		g.contractor(n)
	}
	n.set("for", takes)
	return n
}

// answers chooses how the partner treats the request of a leg.
func (g *runGenerator) answers(n *Node) {
	g.maybe(n, 50, "heeds")
	_ = g.maybe(n, 25, "declined") || g.maybe(n, 20, "lossy")
}

// raceWait may race the wait for an update or a child against a timer. It reports whether it has.
func (g *runGenerator) raceWait(n *Node) bool {
	return g.maybe(n, 30, "raced", oneOf(g.generator, 2000, anHour, anHour))
}

// contractor chooses the arguments of a leg that another run does.
func (g *runGenerator) contractor(n *Node) {
	g.answers(n)
	g.raceWait(n)
	g.maybe(n, 35, "hands_over")
	g.maybe(n, 40, "awaits")
	if n.Op == "deliver" {
		return
	}

	g.maybe(n, 30, "lingers")
	g.maybe(n, 15, "wires")
	if n.Op == "subcontract" {
		_ = g.maybe(n, 40, "fixed") || g.maybe(n, 30, "passes")
	}
}

// timeOf returns the sum of the times in a tree, and at least a second.
func timeOf(tree *Node) int {
	sum := 0
	for _, n := range tree.All() {
		sum += n.Int("for")
	}
	return max(sum, 1000)
}

// customersAndOperator appends the actions to an order that takes about span.
func (g *runGenerator) customersAndOperator(root *Node, span int) {
	// An order that waits for a person can be disturbed at any time.
	if slices.Contains(root.Features(), "awaits") || root.Contains("approval", "consent") {
		span += 2 * briefRetention
	}

	if root.Contains("consent") && g.on("sign") && g.chance(70) {
		sign := New("sign")
		sign.set("for", g.between(10_000, 60_000))
		root.Body = append(root.Body, sign)
	}
	root.Body = append(root.Body, g.several(0, 2, func() *Node { return g.action(g.pick(disturbances), span) })...)
	root.Body = append(root.Body, g.several(0, 4, func() *Node {
		return g.action(g.pick(sequels, []choice{{"cancel", 2}, {"crash", 1}}), span)
	})...)
}

// action gives an action, which may be nil, its arguments.
func (g *runGenerator) action(n *Node, span int) *Node {
	if n == nil {
		return nil
	}

	at := g.between(1, max(1, span/oneOf(g.generator, 1, 1, 4)))
	switch n.Op {
	case "restart":
		return g.restart()
	case "retry":
		return g.retry()
	case "bulk":
		g.maybe(n, 70, "mend")
		g.maybe(n, 70, "force")
	case "repeat":
		n.set("n", oneOf(g.generator, 0, 0, 1, 2))
		n.set("for", oneOf(g.generator, 0, 2*fleetingRetention))
	case "wait":
		n.set("for", oneOf(g.generator, 2*briefRetention, 2*fleetingRetention))
	case "order", "rush":
		g.orders(n, at)
	case "cancel":
		n.set("for", at)
	default:
		n.set("for", at)
		g.maybe(n, 50, "lasts", oneOf(g.generator, 2000, 50_000))
		_ = n.Op != "suspend" && g.maybe(n, 50, "there")
	}
	return n
}

// orders chooses the policy of one new order, or of several that race.
func (g *runGenerator) orders(n *Node, at int) {
	g.maybe(n, 70, "mend")
	policies := []string{"attach", RejectIfOpen, RejectIfOpen, RenewIfFailed, RenewIfFailed}
	if n.Op == "rush" {
		n.set("n", g.between(2, 6))
	} else {
		policies = append(policies, "renew") // which would give racing callers one result on purpose
	}

	if g.on("replace") && g.chance(60) {
		n.set("is", "replace")
		n.set("for", at)
	} else {
		n.set("is", oneOf(g.generator, policies...))
	}
}

func (g *runGenerator) retry() *Node {
	n := New("retry")
	n.set("for", oneOf(g.generator, 0, 2*briefRetention))
	g.maybe(n, 80, "mend")
	return n
}

// replacedOrder generates an order without effects, because Replace runs no compensation.
func (g *runGenerator) replacedOrder(root *Node) {
	g.need("replace", "order", "rush", "repeat", "cancel", "consent", "sign", "sleep", "ship", "mend", "wait", "fleeting")
	g.forbid("from", "upwards", "pause")
	g.maybe(root, 40, "fleeting", fleetingRetention)
	if g.maybe(root, 40, "disk", 20) {
		g.forbid("sign") // a run could end by itself while its replacement is written, and would pass for called off
	}

	root.Body = g.several(0, 2, func() *Node { return g.leg(g.pick(idleLegs, []choice{{"ship", 1}})) })
	g.customersAndOperator(root, timeOf(root))
}

// restoredOrder generates an order that takes the same way again after a restore. A lost cancellation or failure would
// leave the effects of both ways.
func (g *runGenerator) restoredOrder(root *Node) {
	g.need("sleep", "charge", "subcontract", "wire", "wires", "passes")
	g.forbid("declined", "stuck", "timeout", "awaits", "raced", "mail")
	root.Body = g.several(1, 3, func() *Node { return g.leg(g.pick(effectLegs, []choice{{"sleep", 6}})) })

	restore := New("restore")
	restore.set("for", g.between(1, timeOf(root)))
	g.maybe(restore, 90, "lasts", g.between(1, timeOf(root)))
	root.Body = append(root.Body, restore)
}
