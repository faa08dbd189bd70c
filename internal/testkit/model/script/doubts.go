package script

import "slices"

// This file generates orders whose requests to another application may be repeats.

var doubtActions = []choice{{"cut", 6}, {"down", 4}, {"sever", 4}, {"deny", 3}, {"outage", 3}, {"retype", 3}, {"abandon", 3}, {"wait", 2}}

// DoubtRetention is the retention of the called application, in milliseconds.
const DoubtRetention = 300_000

// The ways in which a line uses a value of NewID.
const (
	ByNewKey    = "new_key"    // as the idempotency key of a call
	ByNewID     = "new_id"     // in the ID of a child
	ByNewDebtor = "new_debtor" // as the key of the called entity
)

// doubt generates the lines of an order, and the events between the two applications.
func (g *runGenerator) doubt(root *Node) {
	g.need("restore", "by", "again")
	g.maybe(root, 70, "by", oneOf(g.generator, "send", "key", "child", "id", ByNewKey, ByNewID, ByNewDebtor))
	root.Body = g.several(2, 4, func() *Node {
		n := New("line")
		n.set("key", g.key())
		n.set("for", g.between(1000, 5000))
		g.maybe(n, 80, "again", g.between(1000, 5000))
		return n
	})

	// No application recognises the work of a backup that is older than the retention.
	usesNewID := slices.Contains([]string{ByNewKey, ByNewID, ByNewDebtor}, root.Word("by"))
	isRestored := g.on("restore") && (g.chance(35) || usesNewID)
	if isRestored {
		n := New("restore")
		n.set("for", g.between(2000, 5000))
		root.Body = append(root.Body, n)
	}
	root.Body = append(root.Body, g.several(1, 3, func() *Node {
		n := g.pick(doubtActions)
		if n == nil {
			return nil
		}

		lasts := g.between(2000, 8000)
		if !isRestored && n.Op != "wait" && g.chance(50) {
			lasts = 2 * DoubtRetention
		}
		n.set("for", lasts)
		return n
	})...)
}
