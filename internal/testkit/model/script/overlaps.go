package script

// Overlaps is the family of hourly schedules whose runs fail at once, and are restarted, in package runs.
//
//	Root     overlap (skip or wait)
//	Actions  restart (the oldest failed run, which then lasts that long) and crash, each after the time for
const Overlaps = "overlaps"

const minute = 60_000

func (g *runGenerator) overlap(root *Node) {
	g.need("restart")
	root.set("overlap", oneOf(g.generator, "skip", "wait"))
	root.Body = g.several(2, 6, func() *Node {
		n := g.pick([]choice{{"restart", 3}, {"crash", 1}})
		if n == nil {
			return nil
		}

		// The actions begin at half a minute, so none of them meets a time of the schedule.
		n.set("for", g.between(1, 90)*minute)
		if n.Op == "restart" {
			n.set("lasts", g.between(1, 150)*minute)
		}
		return n
	})
}
