package detector

import (
	"time"

	"github.com/holdfast-io/holdfast/replica"
)

// Election chooses, of the nodes that are not suspected, the first with the fewest restarts. So
// a node that keeps crashing does not keep taking the lead.
type Election struct {
	detector *Detector
	elected  func(replica.ID)
	leader   replica.ID
}

// NewElection returns an election on top of NewHeartbeat. It calls elected with each new leader.
func NewElection(c *replica.Context, period time.Duration, elected func(leader replica.ID)) *Election {
	e := &Election{detector: NewHeartbeat(c, period, func(Change) {}), elected: elected}
	e.detector.ticked = e.elect
	return e
}

// Leader returns the leader, or 0 before the first call of elected.
func (e *Election) Leader() replica.ID { return e.leader }

func (e *Election) elect() {
	best, peers := replica.ID(0), e.detector.peers
	for _, id := range e.detector.context.Nodes() {
		if p := peers[id]; !p.suspected && (best == 0 || p.restarts < peers[best].restarts) {
			best = id
		}
	}
	if best != e.leader {
		e.leader = best
		e.elected(best)
	}
}
