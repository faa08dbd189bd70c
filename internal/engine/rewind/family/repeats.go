package family

import (
	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file finds the descendants because of which a restart needs force. A child that keeps its result is none of them.

// Objection is such a descendant.
type Objection struct {
	Run    msg.Ref
	Steps  []rewind.Repeat // of the run, if it would start over
	Reason string          // continues a sentence about the run; may be empty if there are steps
	Futile bool            // it repeats nothing, but would fail the repair of its parent again
}

// The values of Objection.Reason.
const (
	objectionUnknown  = "may have taken effect, and would be called again"
	objectionExpired  = "has expired, and would run again"
	objectionOpen     = "is still running, and would start over"
	objectionPasses   = "would start over, and its journal may lack earlier passes"
	objectionOtherID  = "has completed, and would run again if its id comes from Rand"
	objectionNoResult = "has no result (restart the child if it was stopped, and let it complete)"
	objectionFailed   = "has not completed, and would return its error again (restart the child first, or add --restart-children)"
	objectionRemote   = "runs in another application, and may start anew (restart the child there, or it begins again with all its steps; " +
		"then add --restart-children, unless its id was generated)"
	objectionRemoteCancelled = "runs in another application, and was cancelled (with --restart-children it runs again from its beginning, " +
		"even if it was repaired there)"
)

// object adds the objections to the calls of a run that starts over. It follows the walk, which has found all such runs.
func (p *planner) object(by *run, seen map[msg.Ref]bool) {
	for _, call := range by.repeats.Calls {
		target := msg.ParseRef(call.Name)
		if seen[target] {
			continue
		}
		seen[target] = true

		o := p.objectionTo(by, call, target)
		if o.Reason != "" || len(o.Steps) > 0 {
			p.plan.Objections = append(p.plan.Objections, o)
		}
		for _, again := range p.again[target] {
			p.object(again, seen)
		}
	}
}

func (p *planner) objectionTo(by *run, call rewind.Repeat, target msg.Ref) Objection {
	kind, child := p.workflows[target.Kind], p.read(target, 0)
	switch {
	case kind == nil: // an entity after a tail call, or an invocation of a service
		return Objection{Run: target, Reason: objectionUnknown}
	case child == nil:
		return Objection{Run: target, Reason: objectionExpired}
	case len(p.again[target]) > 0, child.lineage.Verdict.Repeats:
		return p.objectionToNewRun(kind, child)
	case child.status == msg.WorkflowCompleted && by.hidesIDs && p.isOwn(caller{run: by, named: by}, child):
		return Objection{Run: target, Reason: objectionOtherID}
	case !p.repairs || by.id.Workflow != p.root || call.Effect == rewind.Succeeded || child.status == msg.WorkflowCompleted || child.hidesRun:
		return Objection{}
	}

	// The parent's repair is of use only after that of the child.
	switch {
	case kind.IsRemoteChild():
		return Objection{Run: target, Reason: remoteReason(child), Futile: true}
	case call.Open: // the restart would cancel it while it runs
		return Objection{Run: target, Reason: objectionNoResult, Futile: true}
	case child.status.Ended(), child.cancelling:
		return Objection{Run: target, Reason: objectionFailed, Futile: true}
	}
	return Objection{}
}

// objectionToNewRun returns the objection to a child that starts over, which is empty if it has had no effect.
func (p *planner) objectionToNewRun(kind *msg.Kind, child *run) Objection {
	o := Objection{Run: child.id.Workflow}
	if kind.IsRemoteChild() { // its own steps only carry the request
		o.Reason = remoteReason(child)
		return o
	}

	// After a restart of the child, the run that its parent has called may be another one than the present one.
	o.Steps = child.repeats.Steps
	for _, called := range p.again[o.Run] {
		if len(o.Steps) == 0 {
			o.Steps = called.repeats.Steps
		}
	}

	switch {
	case len(o.Steps) > 0:
	case child.runsFunction(): // it may make a step before the restart stops it
		o.Reason = objectionOpen
	case child.hidesCalls:
		o.Reason = objectionPasses
	}
	return o
}

func remoteReason(remoteChild *run) string {
	if remoteChild.cancelled || remoteChild.cancelling {
		return objectionRemoteCancelled
	}
	return objectionRemote
}
