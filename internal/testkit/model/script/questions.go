package script

import "slices"

// Questions is the family in which an operator confirms actions on targets that may have changed since, in package runs.
// The targets are a loop, a counter, and an entity that is parked at each message.
//
//	Loop      begin, lap (a pass), restart, terminate, expire (the retention of ended runs passes)
//	Entities  add (to the counter), jam (a message to the parked entity), unjam (an operator tries it again)
//	Operator  ask (to: one of Verbs), confirm (the nth question from the last, perhaps again; interrupted: the server
//	          crashes that long after the request, which is then repeated)
//	Others    crash and stop
const Questions = "questions"

// Verbs has the actions of questions. The last two are those of the entities.
var Verbs = []string{"signal", "pause", "resume", "terminate", "erase", "delete", "skip"}

var (
	changesOfLoop     = []choice{{"begin", 5}, {"lap", 6}, {"restart", 3}, {"terminate", 2}, {"expire", 3}}
	changesOfEntities = []choice{{"add", 5}, {"jam", 4}, {"unjam", 2}}
	serverEnds        = []choice{{"crash", 1}, {"stop", 1}}
)

// question generates a case about the loop, or one about the entities.
func (g *runGenerator) question(root *Node) {
	g.need("begin", "lap", "restart", "expire", "add", "jam", "ask", "confirm")
	root.set("disk", 20)
	changes, verbs := changesOfLoop, Verbs[:len(Verbs)-2]
	if g.chance(30) {
		changes, verbs = changesOfEntities, Verbs[len(Verbs)-2:]
	}

	// Each round opens a question, changes its target or not, and confirms that question or an earlier one.
	change := func() *Node { return g.pick(changes, serverEnds) }
	root.Body = g.several(1, 3, change)
	for range g.between(3, 8) {
		root.Body = slices.Concat(root.Body, g.several(0, 2, change), g.several(1, 2, func() *Node { return g.ask(verbs) }),
			g.several(0, 5, change), g.several(1, 3, g.confirm))
	}
}

func (g *runGenerator) ask(verbs []string) *Node {
	n := g.pick([]choice{{"ask", 1}})
	if n != nil {
		n.set("to", oneOf(g.generator, verbs...))
	}
	return n
}

func (g *runGenerator) confirm() *Node {
	n := g.pick([]choice{{"confirm", 1}})
	if n != nil {
		n.set("n", oneOf(g.generator, 0, 0, 0, 1, 2, 3))
		g.maybe(n, 40, "interrupted", g.between(0, 100))
	}
	return n
}
