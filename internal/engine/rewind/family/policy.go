package family

import (
	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file decides about children with a conditional policy. They start over without a verdict, so the plan only has
// to know that: it must not promise to keep them, and it has to cover their activities and their own children.

// isRenewedByPolicy reports whether the next call of a child with a fixed id begins a new run because of its policy.
func (p *planner) isRenewedByPolicy(c callee) bool {
	switch {
	case !c.policy.IsConditional(), c.present == nil, c.present.tombstone, p.fresh.Name(c.Target):
		return false
	case c.policy == msg.ConflictRejectIfOpen: // an open run may have ended by then, and the call fails otherwise
		return true
	}
	return c.present.status == msg.WorkflowFailed
}

// visitRenewed visits the present run of a child for which isRenewedByPolicy holds.
func (p *planner) visitRenewed(c callee) {
	child := c.present

	// RejectIfOpen joins no run. So that of another caller is other work, which the new run does not repeat.
	if c.policy == msg.ConflictRejectIfOpen && c.joined {
		return
	}
	if child.status == msg.WorkflowCompleted {
		p.noteRepeated(child)
	}
	p.startOver(c, child)
}

// visitEarlierRun visits the run that such a call has reached, if the id has got another one since.
func (p *planner) visitEarlierRun(by caller, call rewind.Call, present *run) {
	called := p.calledBy(call, present)
	if call.Run == 0 && called == nil && !p.isOwn(by, present) { // the caller has ended before the reply
		called = p.lastOwnRun(by, present)
	}
	if call.Refused || called == nil || called == present {
		return
	}
	if called.status == msg.WorkflowCompleted {
		p.noteRepeated(called)
	}
	p.startOver(p.calleeOf(by, call, called), called)
}

// lastOwnRun returns the latest kept run of an id that a caller has started, or nil.
func (p *planner) lastOwnRun(by caller, present *run) (last *run) {
	for _, number := range present.kept {
		if number == present.id.Run || (last != nil && number < last.id.Run) {
			continue
		}
		if earlier := p.read(present.id.Workflow, number); earlier != nil && p.isOwn(by, earlier) {
			last = earlier
		}
	}
	return last
}

// noteRepeated notes a completed run whose work the policy repeats. It refuses the restart if the operator wants to keep it.
func (p *planner) noteRepeated(child *run) {
	p.note(child.id, Repeat, reasonPolicy)
	if p.answer() == Keep && p.err == nil {
		p.err = msg.Errorf(msg.CodeConflict, "a completed child of workflow %s cannot be kept, because its conflict policy starts it again: "+
			"restart from a later step, or without --completed-children keep", child.id.Workflow.Kind)
	}
}
