package fold

import (
	"cmp"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// This file moves a run to another deployment. A move has no step.

// move takes a signal of invoke.Move, unless it is for the run before a restart.
func (f *Fold) move(b *invoke.Batch) {
	if b.Task.Run == f.run {
		f.moves++
		f.deployment, f.attributes = b.Deployment, nil
		f.protocol = cmp.Or(f.protocol, b.Protocol)
	}
}

// Placement says where the attempts of a run go.
type Placement struct {
	invoke.Target
	Deployment string // empty before the first command
	Protocol   int    // with which the run has begun, if it has moved; otherwise 0
}

// PlacementOf returns the placement of a run with a journal.
func PlacementOf(w *msg.Workflow, journal msg.Fields) (Placement, error) {
	f := Fold{run: w.Run, seed: w.Seed}
	err := f.catchUp(journal)
	if err == nil && f.entries == 0 && len(w.Begin) > 0 { // it has not begun
		err = f.apply(0, w.Begin[:1], new(msg.Outcome))
	}
	return Placement{Target: f.target, Deployment: f.deployment, Protocol: f.protocol}, err
}
