package script

// This file generates scopes and conditions.

var (
	scoping  = []choice{{"scope", 9}, {"shield", 2}, {"guard", 3}}
	stopping = []choice{{"stop", 5}}
	polling  = []choice{{"poll", 1}}
)

// scopeChoices returns the statements about scopes that have a place here.
func scopeChoices(s scope) (choices []choice) {
	if s.blocks < nestingMax {
		choices = append(choices, scoping...)
	}
	if s.stoppable {
		choices = append(choices, stopping...)
	}
	if !s.strand {
		choices = append(choices, polling...)
	}
	return choices
}

// block gives a scope, a shield or a guard its body. It returns nil for a guard within a guard, which would wait for ever.
func (g *workflowGenerator) block(n *Node, s scope) *Node {
	s.blocks++
	switch n.Op {
	case "scope":
		g.maybe(n, 50, "within", g.delay()+oneOf(g.generator, 0, 0, 200))
		s.stoppable = true
	case "guard":
		if s.guarded {
			return nil
		}
		s.guarded = true
		s.strand = true // it must not await a strand that waits for the guard
	}
	n.Body = g.several(1, 3, func() *Node { return g.statement(s) })
	g.maybe(n, 60, "tolerate")
	return n
}

// timedUndo wraps the statements of a compensation or cleanup in a scope with a timeout, by chance.
func (g *workflowGenerator) timedUndo(n *Node) {
	timed := New("scope")
	if g.on("scope") && g.maybe(timed, 20, "within", g.delay()) {
		timed.Body = n.Body
		n.Body = []*Node{timed}
	}
}
