package script

// Creations is the family of entities whose OnCreate pays a bonus with AtMostOnce, in package runs. The last deployment handles
// an unknown outcome. Each action comes after its time.
//
//	Actions  greet (key), bank (is: how it treats the next bonuses: accepts, refuses or resets), crash
const Creations = "creations"

func (g *runGenerator) creation(root *Node) {
	g.need("greet", "bank", "crash")
	root.Body = g.several(4, 10, func() *Node {
		n := g.pick([]choice{{"greet", 5}, {"bank", 3}, {"crash", 2}})
		if n == nil {
			return nil
		}

		n.set("for", g.between(1, 3000))
		switch n.Op {
		case "greet":
			n.set("key", g.key())
		case "bank":
			n.set("is", oneOf(g.generator, "accepts", "refuses", "resets", "resets"))
		}
		return n
	})
}
