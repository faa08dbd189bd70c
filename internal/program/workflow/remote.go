package workflow

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/journal"
)

// This file lets a journal outlast the move of a kind to another application, or back (docs/adr/0230).

// FailUnlessReplaying is Fail for a request that the journal may have from before such a move.
func (x *Context) FailUnlessReplaying(err error) {
	if r := x.live(); !r.cursor.Replaying() {
		r.fail(err)
	}
}

// RefuseFinish makes each later Finish of the run a mistake.
func (x *Context) RefuseFinish(err error) { x.live().finishRefusal = err }

// takeRecordedKind gives the start of a child the kind that its step has, if one of the two is a deputy for the
// workflow of the other. It reports whether it has.
func takeRecordedKind(step *msg.Step, w *journal.Request) bool {
	if step.Kind != msg.StepChild || w.Kind != msg.StepChild {
		return false
	}
	recorded := msg.ParseRef(step.Name).Kind
	if recorded == w.Name[0] || msg.WorkflowOfDeputy(recorded) != msg.WorkflowOfDeputy(w.Name[0]) {
		return false
	}
	w.Name[0] = recorded
	return true
}
