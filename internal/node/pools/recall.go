package pools

import "github.com/holdfast-io/holdfast/internal/msg"

// Stop is Interrupt for the request of an engine. A recalled attempt still has an outcome, once no function can run for it.
func (g *Group) Stop(r *msg.TaskRun) {
	a := g.byTask[r.ID()]
	if a == nil {
		return
	}

	if r.Spared && (a.stage == stageHeld || a.stage == stageInherited) {
		a.last = true
		return
	}

	a.givenUp = true
	if !r.Recalled {
		g.Interrupt(r.ID())
		return
	}
	a.recalled = true
	switch a.stage {
	case stageHeld:
		a.at.cancel()
	case stageInherited: // a worker reports it, or it is unclaimed
	default:
		a.again(false, 0)
	}
	g.dispatch()
}

// answerRecall passes on the outcome of a recalled attempt that has ended without one.
func (a *attempt) answerRecall() {
	impact := msg.ImpactNone
	if a.lost {
		impact = msg.ImpactPossible
	}
	a.silence()
	a.group.Done(a.run.Partition, a.run.Stopped(impact))
}
