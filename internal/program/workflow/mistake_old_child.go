package workflow

import (
	"fmt"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file parks a run that takes the outcome of an earlier run's or pass's child for that of new work
// (docs/design/workflows.md#mistakes-that-park-a-run).
//
// The engine marks the outcome of a child that had ended, and that the run's id has started. It cannot tell whether the run
// itself has done so, without reading the journal or comparing two clocks. So the run remembers its starts.

// laterChildren has the starts of a run that follows another run or pass. Its methods accept nil, which has none.
type laterChildren struct {
	first   map[msg.Ref]msg.StepNumber // the first start of each child
	targets map[msg.StepNumber]msg.Ref // of all starts
	old     map[msg.Ref]bool           // the first start has met an ended child
	futures map[*Future]msg.Ref        // those with the outcome of such a child
}

// childrenOf returns nil for most first runs of an id, which so pay nothing.
func childrenOf(w *msg.Workflow) *laterChildren {
	if !w.Follows && !w.Anew && w.LineageOrZero().Earlier == 0 {
		return nil
	}
	return new(laterChildren)
}

// noteMessage notes the message of a step, if it starts a workflow of this application, or a remote child. A start that is sent
// to another application has no remote child, and the engine marks no run there that this one has begun.
func (c *laterChildren) noteMessage(step msg.StepNumber, o *msg.Outgoing) {
	child := o.Target
	if c == nil || o.Handler != msg.HandlerRun || (o.Crosses && msg.WorkflowOfRemoteChild(child.Kind) == child.Kind) {
		return
	}
	if c.first == nil {
		*c = laterChildren{map[msg.Ref]msg.StepNumber{}, map[msg.StepNumber]msg.Ref{}, map[msg.Ref]bool{}, map[*Future]msg.Ref{}}
	}

	// A start with another policy may begin a new run, which the later ones then join.
	if c.first[child] == 0 || o.OnConflict != msg.ConflictAttach {
		c.first[child] = step
		delete(c.old, child)
	}
	c.targets[step] = child
}

// noteOld notes that the engine has marked the outcome of a step. The future is nil if the step is not open.
func (c *laterChildren) noteOld(f *Future) {
	if c == nil || c.first == nil || f == nil {
		return
	}
	child := c.targets[f.step]
	if c.first[child] == f.step {
		c.old[child] = true
	}
	if c.old[child] {
		c.futures[f] = child
	}
}

// passOn notes that a future gets the outcome of another one.
func (c *laterChildren) passOn(from, to *Future) {
	if c == nil {
		return
	}
	if child, isOld := c.futures[from]; isOld {
		c.futures[to] = child
	}
}

// AllowOldChild lets the code read the outcome of a child of an earlier run or pass. The permission is no part of the step, so
// code that adds it frees a parked run.
func (f *Future) AllowOldChild() { f.allowsOld = true }

// parkIfOld parks the run if one of the futures that the code gets to see has such an outcome.
func (x *Context) parkIfOld(futures ...*Future) {
	c := x.run.mistakes.children
	if c == nil || len(c.futures) == 0 {
		return
	}
	for _, f := range futures {
		if child, isOld := c.futures[f]; isOld && !f.allowsOld {
			x.FailOrReport(fmt.Errorf("child %s/%s has ended in an earlier run or pass, and has not run again: "+
				"add OnConflict(Attach) to take its old outcome, or give it a new id and restart the run from that step",
				msg.WorkflowOfRemoteChild(child.Kind), child.Key))
		}
	}
}
