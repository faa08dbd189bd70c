package engine

import (
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
)

// This file has the engine's part in the calls to other applications (docs/design/calls-between-applications.md#the-calling-side).
// A remote child is the hidden local run that stands for a run in another application. Package courier has the rest.
//
// Invariant: the signals of a remote child reach no journal. Each goes on to the remote outbox when a turn would get it, or at once if
// no run is open. So it follows the start and the cancellation that came before it, which the remote child's turns send.

// isRemoteChild reports whether a kind, which may be nil, is that of remote children.
func (k *kind) isRemoteChild() bool { return k != nil && k.IsRemoteChild() }

// isForRemoteOutbox reports whether an input is a signal of a remote child.
func (in *input) isForRemoteOutbox() bool {
	return in.mode() == msg.ModeSignal && in.target.kind.isRemoteChild()
}

// passToRemoteOutbox consumes a signal of a remote child, and sends it to the remote outbox of that child's id.
// The remote outbox replies to the signal's sender.
func (in *input) passToRemoteOutbox(p *Partition) {
	i, m := in.target, in.message
	r := p.recordOf(i)
	p.consumeInput(r, in, &msg.Outcome{})

	remoteOutbox := i.kind.Remote.RemoteOutboxOfRun(msg.Ref{Kind: msg.WorkflowOfRemoteChild(i.ref.Kind), Key: i.ref.Key})
	out := &msg.Outgoing{Target: remoteOutbox, Handler: m.Handler, Payload: m.Payload, Headers: m.Headers, Marks: m.Marks}
	p.channels.Send(r, messageTo(m.Sender, out, m.Kind, m.ReplyTo, m.Traceparent), p.partitionOf(remoteOutbox, ""))
	p.commit(r)
}

// reportLateSuccess reports the reply to a run that no longer waits, if an update or an awaited child has succeeded in
// another application although that run has not. No compensation has followed it, because the run has ended before.
func (in *input) reportLateSuccess(p *Partition) {
	i, m := in.target, in.message
	if k := p.kinds[m.Sender.Kind]; m.Err != nil || k == nil || k.Remote == nil || i.kind.isRemoteChild() {
		return
	}

	w, journal := i.keptRun(m.ReplyTo.Run)
	if w == nil || w.Status == msg.WorkflowCompleted || !w.Status.Ended() {
		return
	}
	step := stepIn(journal, m.ReplyTo.Step)
	if (step.Kind == msg.StepCall && !step.IsRead()) || (step.Kind == msg.StepChild && !step.IsAbandoned()) {
		p.out.report(msg.Reply{Unheard: &msg.Unheard{Kind: msg.UnheardLateSuccess, Target: i.ref, Handler: msg.HandlerRun, Step: step.Name}})
	}
}

// keptRun returns the header and the journal of the present or an earlier run. The header is nil if the run is not kept.
func (i *instance) keptRun(run msg.Index) (*msg.Workflow, [][]byte) {
	if w := i.workflow(); w != nil && w.Run == run {
		return w, i.journal()
	}
	if f := i.fieldNamed(msg.EarlierField(run)); f != nil {
		return earlierHeader(f), slices.Clip(f.Items[1:])
	}
	return nil, nil
}

// stepIn returns a step of a journal, or the zero value.
func stepIn(journal [][]byte, number msg.StepNumber) msg.Step {
	for _, item := range journal {
		entry, _ := msg.DecodeEntry(item) // The steps of a newer version are unknown.
		if number > 0 && int(number) <= len(entry.Steps) {
			return entry.Steps[number-1]
		}
		number -= msg.StepNumber(len(entry.Steps))
	}
	return msg.Step{}
}

// wasRefused reports whether the run of an instance is that of a remote child whose start the other application has refused.
// Such a start has begun nothing there, so it must leave the id free.
func (i *instance) wasRefused() bool {
	w := i.workflow()
	if w.Status != msg.WorkflowFailed || !i.kind.isRemoteChild() {
		return false
	}

	run := msg.Ref{Kind: msg.WorkflowOfRemoteChild(i.ref.Kind), Key: i.ref.Key}
	return msg.IsStartConflict(w.Err, run) || !crossing.FateOf(i.journal()).IsAccepted
}

// The functions below end the wait of a cancelled parent whose start has only joined a run of another application
// (docs/design/ending-runs.md#cancellation). The other application spares the run, and says so. The remote outbox then sends a
// cancellation of its own to the remote child, which releases the parent as it does a joiner. The remote child stays open,
// because other parents may want the result.

// noteStillWaits marks the last delivery of a remote child's group if its input is the stop of a scope.
func (g *group) noteStillWaits(in *input) {
	if in.message.Kind == msg.MessageCancel && g.i.kind.isRemoteChild() && stillWaits(in.message) {
		g.deliveries[len(g.deliveries)-1].Marks = msg.MarksOf(msg.RareMarks{Call: msg.CallMarks{StillWaits: true}})
	}
}

// isSparedWait reports whether an input is such a cancellation from a remote outbox, and a caller is the parent that has asked
// for it. After the stop of a scope the parent still wants the result.
func (s starters) isSparedWait(in *input, to msg.ReplyTo) bool {
	i := in.target
	if !i.kind.isRemoteChild() || in.message.Sender.Kind != i.kind.Remote.RemoteOutboxKind() {
		return false
	}

	isFinal := func(d msg.Delivery) bool {
		return d.Kind == msg.DeliveryCancel && d.By != nil && d.By.Sender == to.Target && !d.Marks.Call().StillWaits
	}
	return slices.ContainsFunc(i.journal(), func(item []byte) bool {
		entry, _ := msg.DecodeEntry(item) // An unreadable entry has no deliveries.
		return slices.ContainsFunc(entry.Deliveries, isFinal)
	})
}

// The functions below show operators why a step waits for another application. They change nothing.

// isRemoteOutbox reports whether a kind, which may be nil, is that of remote outboxes and remote pollers.
func (k *kind) isRemoteOutbox() bool { return k != nil && k.Remote != nil && !k.IsRemoteChild() }

// isRemoteOutboxWithoutCode reports whether an instance has the name of a remote outbox of a Remote that the program lacks.
func (i *instance) isRemoteOutboxWithoutCode() bool {
	name, isRemote := strings.CutPrefix(i.ref.Kind, msg.RemotePrefix)
	return i.kind == nil && isRemote && !strings.Contains(name, ".") && i.workflow() == nil
}

// showAttempt describes the only activity of a remote outbox, remote poller or remote child, and reports whether there is one. All steps
// that wait there depend on it. Its input stays out, because that may belong to another run.
func (i *instance) showAttempt(x *msg.Pending) bool {
	if i.live != nil && i.live.parked != nil {
		x.Obstacle, x.Reason = msg.ObstacleParked, i.live.parked.Reason
		return true
	}
	if i.owned == nil {
		return false
	}

	for t := range i.owned.tasks.All() {
		x.Obstacle = msg.ObstacleRuns
		x.Attempt, x.Err = t.Attempt, t.Err
		switch {
		case t.Err == nil || t.running:
		case t.wanted() != nil: // It also has a timer if it has just come from the store.
			x.Obstacle = msg.ObstacleRetry
		case t.timer != nil:
			x.Obstacle, x.Due = msg.ObstacleRetry, t.Due
		}
		return true
	}
	return false
}

// showRemoteChild adds the reason why a remote child that is not halted does not wait for its remote poller.
func (i *instance) showRemoteChild(x *msg.Pending, w *msg.Workflow) {
	if w.Scheduled() {
		x.Obstacle, x.Due = msg.ObstacleTime, w.Due
		return
	}
	i.showAttempt(x)
}
