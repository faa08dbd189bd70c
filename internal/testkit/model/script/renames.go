package script

// Renames is the family of runs whose input has a price beside a large type, in package runs. A deployment renames the price
// while they sleep, and the last one takes that back.
//
//	Root     n (the number of such workflows; the record of fields has room for about ten)
//	Runs     job (n: its workflow; for: its sleep)
//	Actions  crash (before the deployment)
const Renames = "renames"

func (g *runGenerator) rename(root *Node) {
	kinds := oneOf(g.generator, 1, 2, 3, 14)
	root.set("n", kinds)
	root.Body = g.several(2, 6, func() *Node {
		n := New("job")
		n.set("n", g.between(0, kinds-1))
		n.set("for", g.between(1, 20_000))
		return n
	})
	if g.on("crash") {
		root.Body = append(root.Body, New("crash"))
	}
}
