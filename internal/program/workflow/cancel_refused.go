package workflow

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/journal"
)

// This file keeps the steps that a cancellation has refused from passing for done. A function need not await
// a start, nor the future that Select has chosen, so it might never learn of the cancellation.

// refuse returns the future of a step that a cancelled run or a stopped scope may not start. Lasting is true if the step
// would have gone on after the function, as all steps do under locks.
func (x *Context) refuse(kind msg.StepKind, name string, lasting bool) *Future {
	r, err := x.run, x.stopError()
	if err == x.scope.err() { // the code has asked for the stop, so its function may succeed
		return &Future{done: true, err: err, state: stepStopped}
	}

	if r.cancellation == cancelAfterWork && kind.HasEffect() {
		r.strands.current.notice.noteRefused()
	}
	r.noteRefusedStep()

	// The loop of a wide run may keep a million futures, so they are all the same one.
	lasting = lasting || (r.held != nil && kind.HasEffect())
	if shared := r.width.shared[lasting]; shared != nil {
		shared.unseen = lasting
		return shared
	}

	f := &Future{done: true, err: err, state: stepRefused}
	if r.width.shared != nil {
		r.width.shared[lasting] = f
	}

	if lasting {
		r.end.drop(f, journal.StepText(kind, name))
	}
	return f
}

// selectsCancellation reports whether Select returns the cancellation in place of a refused step.
func (r *run) selectsCancellation() bool {
	if !r.selectMarked {
		r.selectMarked = r.takesMark(&msg.MarkSelect, r.writer.Facts())
	}
	return r.selectMarked
}

// noteSeen notes that the code has waited for some futures.
func noteSeen(futures []*Future) {
	for _, f := range futures {
		f.unseen = false
	}
}
