package fold

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// This file tells a search for deadlocks what an invocation without an attempt waits for.

// blockers returns the key of an object, or the steps of which one has to end. It returns neither if anything else
// may continue the run, or if it cannot tell.
func blockers(t *msg.Turn) (b msg.Blockers) {
	f := Fold{run: t.Workflow.Run, seed: t.Workflow.Seed}
	if f.catchUp(t.State.Fields) != nil || f.ended || f.task != 0 {
		return b
	}
	switch {
	case f.target.Sort.IsGo():
		b.Steps = []msg.StepNumber{f.barrier}
	case !f.begun && f.barrier != 0:
		b.Parties = []msg.Party{{Ref: f.target.Object(), Line: msg.LineOf(f.id.String())}}
	case f.suspended && f.barrier == 0:
		b.Steps = f.awaitedSteps(f.lastSuspension(t.State.Fields))
	}
	return b
}

// lastSuspension returns the frame with which the last accepted batch ends.
func (f *Fold) lastSuspension(journal msg.Fields) (last frames.Frame) {
	var entry msg.Entry
	journal.Items(msg.JournalField, func(_ int, item []byte) bool {
		err := entry.Decode(item)
		for i := range entry.Deliveries {
			if p := entry.Deliveries[i].Payload; p.ContentType == invoke.ContentBatch {
				if b, _ := invoke.DecodeBatch(slices.Clone(p.Body)); b != nil && b.Token == f.token && b.Number == f.batches-1 && len(b.Frames) > 0 {
					last = b.Frames[len(b.Frames)-1]
				}
			}
		}
		return err == nil
	})
	return last
}

// awaitedSteps returns the steps of the completions in a suspension, or nil unless all are calls or attaches.
func (f *Fold) awaitedSteps(suspension frames.Frame) (steps []msg.StepNumber) {
	completions, only := frames.Awaited(suspension)
	if !only {
		return nil
	}
	stepOf := map[uint32]msg.StepNumber{}
	for step := range f.steps {
		if w := f.open[step+1]; w.command == frames.TypeCall || w.command == frames.TypeAttach {
			for _, completion := range append([]uint32{w.completion}, f.joined[step+1]...) {
				stepOf[completion] = step + 1
			}
		}
	}
	for _, completion := range completions {
		if stepOf[completion] == 0 {
			return nil
		}
		steps = append(steps, stepOf[completion])
	}
	slices.Sort(steps)
	return slices.Compact(steps)
}
