package script

// Attempts is the family of the cases in which activities without keys of their own buy items, and are repeated.
//
//	quota to=a is=later        how the entity answers from now on: free, later or stored
//	basket to=a items=3        a run whose activity buys items one after the other, and returns the first error
//	  equal                    the items are equal
//	  dialled                  it uses a client of its own
//	  insists                  after "later" it sleeps, sends a heartbeat, and calls again
//	  swallows                 after "later" it calls again once, and ignores that error
//	  resumes                  it continues from its heartbeats; only for items that differ
//	  stumbles=1               it resumes, and fails once after so many equal items, which two or more follow; its entity is always free
//	  down=5000                after its requests it fails, until so many milliseconds after its start
//	sleep, crash, restart
//
// The server keeps keys for AttemptsRetention, which many outages exceed.
const Attempts = "attempts"

// AttemptsRetention is in milliseconds.
const AttemptsRetention = 20_000

var attemptActions = []choice{{"basket", 6}, {"quota", 6}, {"sleep", 5}, {"crash", 1}, {"restart", 1}}

func (g *generator) attempts() *Node {
	g.need("basket", "quota", "sleep", "down")
	root := New(Attempts)
	root.Body = g.several(6, 20, g.attemptAction)
	return root
}

func (g *generator) attemptAction() *Node {
	n := g.pick(attemptActions)
	if n == nil {
		return nil
	}

	switch n.Op {
	case "quota":
		n.set("to", g.key())
		n.set("is", oneOf(g, "free", "free", "later", "later", "later", "stored"))
	case "basket":
		if g.on("stumbles") && g.chance(25) {
			n.Args = []string{"to=free", "equal", "resumes"}
			n.set("stumbles", g.between(1, 2))
			n.set("items", n.Int("stumbles")+g.between(2, 3))
			return n
		}
		n.set("to", g.key())
		n.set("items", g.between(1, 4))
		if !g.maybe(n, 40, "equal") {
			g.maybe(n, 40, "resumes")
		}
		g.maybe(n, 50, "dialled")
		g.maybe(n, 70, oneOf(g, "insists", "swallows"))
		g.maybe(n, 80, "down", oneOf(g, 1000, 10_000, 2*AttemptsRetention, 4*AttemptsRetention))
	case "sleep":
		n.set("for", g.delay())
	}
	return n
}
