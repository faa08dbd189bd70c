package family

import (
	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file decides about children with a conditional policy. They start over without a verdict, so the plan only has
// to know that: it must not promise to keep them, and it has to cover their activities and their own children.
// The exception is a child with RejectIfOpen that an operator has restarted. It needs a verdict to keep its run.

// isRenewedByPolicy reports whether the next call of a child with a fixed id begins a new run because of its policy.
func (p *planner) isRenewedByPolicy(c callee) bool {
	switch {
	case !c.policy.IsConditional(), c.present == nil, c.present.tombstone, p.fresh.Name(c.Target), c.repaired:
		return false
	case c.policy == msg.ConflictRejectIfOpen: // an open run may have ended by then, and the call fails otherwise
		return true
	case c.present.hidesRun: // the call gets the outcome of that run, unless the restart says that it may have been undone
		return c.Cover != rewind.Uncovered
	}
	return c.present.renewable
}

// isRepaired reports whether an operator has restarted the run of a call with RejectIfOpen that has not succeeded.
// The new run does the work of the call, so the repeated call must get its outcome, as it does under the other policies.
func (p *planner) isRepaired(by caller, c callee) bool {
	child := c.present
	if c.policy != msg.ConflictRejectIfOpen || c.Succeeded || c.Refused || child == nil || !child.wasRestarted() {
		return false
	}

	// The verdict serves only the next call, and only one that the same id makes in its first pass.
	isSameCaller := by.run == by.named && child.starter == msg.StarterOf(by.run.id.Workflow)
	hasPasses := by.run.hidesCalls && !c.direct
	if !isSameCaller || hasPasses || p.renewed[c.Target] || p.fresh.Name(c.Target) || p.renews(c) {
		return false
	}

	// The caller has ended before the reply, and its end may have cancelled this very run.
	if c.Run == 0 {
		return child.status == msg.WorkflowCompleted || (child.runsFunction() && !child.cancelling)
	}
	return c.Run != child.id.Run && child.lastStart <= c.Run
}

// keepRepaired adds the verdict on such a child, unless the plan has decided to repeat it.
func (p *planner) keepRepaired(child *run) {
	if _, known := p.verdictAt[child.id]; !known {
		p.verdictAt[child.id] = len(p.plan.Verdicts)
		p.plan.Verdicts = append(p.plan.Verdicts, msg.RunVerdict{Run: child.id, Verdict: msg.VerdictRepaired})
	}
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
	if child.hidesRun {
		p.addVerdict(child, msg.Verdict{Unread: msg.AllRead, Repeats: true})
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
