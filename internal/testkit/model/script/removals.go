package script

// Removals is the family of ended runs whose workflow leaves the program and returns, in package runs.
//
//	Root     hours (of Retain; 0: the default) and tombstones
//	Runs     pay (starts a run with a new ID, if the program has the workflow)
//	Actions  remove and deploy (hours, tombstones), each after a stop or, with crashes, a crash; wait (hours)
const Removals = "removals"

func (g *runGenerator) removal(root *Node) {
	retain := func(n *Node) {
		n.set("hours", oneOf(g.generator, 0, 1, 30, 400))
		g.maybe(n, 50, "tombstones")
	}
	retain(root)

	root.Body = append([]*Node{New("pay")}, g.several(3, 7, func() *Node {
		n := New(oneOf(g.generator, "pay", "remove", "remove", "deploy", "wait", "wait"))
		switch n.Op {
		case "deploy":
			retain(n)
			g.maybe(n, 50, "crashes")
		case "remove":
			g.maybe(n, 50, "crashes")
		case "wait":
			n.set("hours", oneOf(g.generator, 2, 40, 200))
		}
		return n
	})...)
}
