package workflow

import "github.com/holdfast-io/holdfast/internal/msg"

// This file bounds the bytes and steps that a turn writes. A turn that is full ends at the next use of the
// context, and its entry is unfinished. The next turn continues the same coroutine, at the same time
// and before any other, so user code cannot tell. See docs/design/engine-failures.md#large-values-and-batches.

// suspend ends the turn in the current coroutine, and returns in the next turn.
func (r *run) suspend() {
	if o := r.writer.Outcome(); o != nil && r.rules.Unified() {
		o.Undoing = r.strands.current.undo
	}
	r.cursor.Divide()
	r.strands.suspend()
}

// beginEntry sets the time of a turn or an executed entry, unless the one before was only divided. The parts of a
// cancellation do set it, or the timeouts of the cleanup would have passed while the run was parked, or awaited its activities.
// The cursor must still be at that one.
func (r *run) beginEntry(now msg.Time, hasInputs bool) {
	continues := r.cursor.Continues()
	if !continues || r.pace.yielded || r.width.takesReplies {
		r.now = now
	}
	r.ids.BeginEntry(continues, r.pace.yielded && hasInputs)
	if continues {
		return
	}
	r.end.sent = nil
	if r.pace.yields > 0 {
		r.pace.yields = 0
		r.admitEarly()
	}
}

// stopAtCut lets the current coroutine wait for the next turn if the run has made all steps that a
// restart has kept. The code after them thus gets a new time and new ids. Before that, it ends
// a turn that is full.
func (r *run) stopAtCut() {
	for r.cursor.AtDivision() || (!r.cursor.Replaying() && r.writer.IsFull()) {
		r.ids.NoteFull()
		r.suspend()
	}
	for r.cursor.AtCut() {
		r.strands.current.block()
	}
}
