package script

import "fmt"

// Rushes is the family of the cases about entities whose requests arrive amid a crowd. Its root is that of Entities.
const Rushes = "rushes"

var rushActions = []choice{{"call", 24}, {"submit", 3}, {"raise", 1}, {"read", 2}, {"inspect", 1}, {"delete", 1}}

func (g *entityGenerator) rushes() *Node {
	g.need("call", "add", "deadline")
	g.kinds = oneOf(g.generator, []string{"box"}, []string{"box", "box", "tag"})
	root := New(Entities)
	for range g.between(1, 2) {
		root.Body = append(root.Body, New("rush", "for=1200"))
		for range 3 {
			root.Body = append(root.Body, g.several(2, 5, g.rushAction)...)
			root.Body = append(root.Body, New("sleep", fmt.Sprint("for=", oneOf(g.generator, 150, 250, 400))))
		}
		if stop := g.pick([]choice{{"crash", 1}, {"restart", 1}}); stop != nil && g.chance(50) {
			root.Body = append(root.Body, stop)
		}
		root.Body = append(root.Body, New("sleep", "for=3000"))
	}
	return root
}

// rushAction returns a request. Deadlines end before a Go client would repeat a refused call, so the case sees each refusal.
func (g *entityGenerator) rushAction() *Node {
	n := g.actionOf(rushActions)
	if n.Op != "call" {
		return n
	}
	if !g.maybe(n, 40, "deadline", oneOf(g.generator, 200, 500, 500, 900)) {
		g.maybe(n, 20, "leave", oneOf(g.generator, 50, 300))
	}
	g.maybe(n, 50, "again")
	return n
}
