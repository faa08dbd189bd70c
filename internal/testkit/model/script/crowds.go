package script

// Crowds is the family of runs that charge a fee in a queue whose backlog is full at times, in package runs.
//
//	Actions  pay (key: the ID of a start with RenewIfFailed; refused: the run fails before its charge), crash,
//	         crowd (the backlog is full during its body, and for its time)
//	Crowd    reopen (key: the ID of a parent's start with RejectIfOpen), crash,
//	         insist (an activity starts a run without an ID, tries again after a refusal, and then fails once)
const Crowds = "crowds"

func (g *runGenerator) crowd(root *Node) {
	g.need("pay", "crowd", "reopen", "insist")
	root.Body = g.several(2, 6, func() *Node { return g.crowdAction([]choice{{"pay", 5}, {"crowd", 4}, {"crash", 1}}) })
}

func (g *runGenerator) crowdAction(choices []choice) *Node {
	n := g.pick(choices)
	switch {
	case n == nil:
	case n.Op == "crowd":
		n.set("for", g.between(100, 3*minute)) // A client repeats a refused start by itself for a minute.
		n.Body = g.several(1, 3, func() *Node { return g.crowdAction([]choice{{"reopen", 4}, {"insist", 3}, {"crash", 1}}) })
	case n.Op == "pay" || n.Op == "reopen":
		n.set("key", g.key())
		_ = n.Op == "pay" && g.maybe(n, 30, "refused")
	}
	return n
}
