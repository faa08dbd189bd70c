package relay

// This file ends the wait of callers whom another node can serve sooner.

// These reasons follow the words "partition 3".
const (
	noDatabase     = "has had no database for 30 s"
	reasonStranded = "cannot be reached from this node, which has lost its database"
	reasonCutOff   = "cannot be reached from this node, which is cut off from other nodes"
)

// Strand gives up the requests of this node's callers, and refuses new ones until Confirm. It reports false if
// the relay was stranded already.
func (r *Relay) Strand() bool {
	was := r.stranded.Swap(true)
	for _, g := range r.groups {
		g.giveUp(reasonStranded)
	}
	return !was
}

// SetCutOff sets whether requests for a log group without a route are refused. Expire gives up those that wait.
func (r *Relay) SetCutOff(cutOff bool) { r.cutOff.Store(cutOff) }

// refusal returns why a new request must not wait, or an empty string.
func (g *group) refusal() string {
	switch r := g.relay; {
	case r.suspended():
		return noDatabase
	case r.stranded.Load():
		return reasonStranded
	case r.cutOff.Load() && g.current() == nil:
		return reasonCutOff
	}
	return ""
}
