package engine

import (
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file shows operators why a step waits for another application (docs/adr/0230). It changes nothing.

// isFerry reports whether a kind, which may be nil, is that of ferries and lookouts.
func (k *kind) isFerry() bool { return k != nil && k.Remote != nil && !k.IsDeputy() }

// isFerryWithoutCode reports whether an instance has the name of a ferry of a Remote that the program lacks.
func (i *instance) isFerryWithoutCode() bool {
	name, isRemote := strings.CutPrefix(i.ref.Kind, msg.RemotePrefix)
	return i.kind == nil && isRemote && !strings.Contains(name, ".") && i.workflow() == nil
}

// showAttempt describes the only activity of a ferry, lookout or deputy, and reports whether there is one. All steps
// that wait there depend on it. Its input stays out, because that may belong to another run.
func (i *instance) showAttempt(x *msg.Pending) bool {
	if i.live != nil && i.live.parked != nil {
		x.Obstacle, x.Reason = msg.ObstacleParked, i.live.parked.Reason
		return true
	}
	if i.owned == nil {
		return false
	}

	for t := range i.owned.tasks.All() {
		x.Obstacle = msg.ObstacleRuns
		x.Attempt, x.Err = t.Attempt, t.Err
		switch {
		case t.Err == nil || t.running:
		case t.wanted() != nil: // It also has a timer if it has just come from the store.
			x.Obstacle = msg.ObstacleRetry
		case t.timer != nil:
			x.Obstacle, x.Due = msg.ObstacleRetry, t.Due
		}
		return true
	}
	return false
}

// showDeputy adds the reason why a deputy that is not halted does not wait for its lookout.
func (i *instance) showDeputy(x *msg.Pending, w *msg.Workflow) {
	if w.Scheduled() {
		x.Obstacle, x.Due = msg.ObstacleTime, w.Due
		return
	}
	i.showAttempt(x)
}
