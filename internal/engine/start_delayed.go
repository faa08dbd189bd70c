package engine

import (
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file keeps delayed starts. Such a start makes the header of its run at once, with the time
// in Due, so that all requests find the run. Until that time the run has no turn, as if it were
// paused. Only while its id has a run that has begun does the start wait in the inbox, like any
// delayed message.

// takesEarly reports whether an accepted message is a start that the instance processes before
// its time. A start that is older than the header was accepted by a version in which all of them
// waited in the inbox. An erased id drops each message at once, and an invocation joins each start at once.
func (i *instance) takesEarly(a *accepted) bool {
	w := i.workflow()
	if w.IsErased() {
		return true
	}
	if !i.isStart(a.message) {
		return false
	}

	followsScheduled := w != nil && w.Due > 0 && a.id > w.Run
	return (w == nil || followsScheduled || i.kind.Foreign) && !invariant.Mutated(invariant.HideDelayedStart)
}

// isStart reports whether a message starts a run of the instance.
func (i *instance) isStart(m *msg.Message) bool {
	return m.Handler == msg.HandlerRun && i.kind.isWorkflow()
}

// isDelayedStart reports whether a message with a delay may start a run.
func isDelayedStart(m *msg.Message) bool { return m.NotBefore > 0 && m.Handler == msg.HandlerRun }

// takeDelayedStart processes the earliest of the starts that wait in the inbox although no run is
// in their way any more.
func (p *Partition) takeDelayedStart(i *instance) {
	// Without the count of starts, each early signal would search all those before it.
	if i == nil || i.owned == nil || (i.owned.starts == 0 && !i.workflow().IsErased()) || invariant.Mutated(invariant.HideDelayedStart) {
		return
	}

	// A run that has begun is in the way until it ends. An invocation never is, because starts join it.
	w := i.workflow()
	if w != nil && w.Due == 0 && !w.Status.Ended() && !i.kind.isForeign() {
		return
	}

	var first *accepted
	for a := range i.owned.inbox.All() {
		replaces := w != nil && w.Status.Ended() && i.isStart(a.message) && a.message.OnConflict == msg.ConflictReplace
		if a.timer != nil && (replaces || i.takesEarly(a)) && (first == nil || a.message.NotBefore < first.message.NotBefore) {
			first = a
		}
	}
	if first != nil {
		p.queueDelayed(first)
	}

	// An invocation takes all of its starts. One that stayed would run it again after the retention.
	if first != nil && i.kind.isForeign() {
		p.takeDelayedStart(i)
	}
}

// queueDelayed ends the wait of a delayed message.
func (p *Partition) queueDelayed(a *accepted) {
	p.timers.Disarm(a.timer)
	a.timer = nil
	p.enqueue(p.acceptedInput(a))
}

// setDue sets the time at which a run begins to that of a start.
func (p *Partition) setDue(w *msg.Workflow, start *msg.Message) {
	p.clearDue(w)
	if start.NotBefore > p.now {
		w.Due = start.NotBefore
	}
	if w.Due > 0 || w.Queued {
		w.Deadline = start.Deadline
	}
}

// clearDue lets a run begin now. While it is scheduled, StartedAt is the time of its start's arrival.
func (p *Partition) clearDue(w *msg.Workflow) {
	p.checks.dateInput(w, w.InputTime())
	w.FromBackup = p.checks.isFromBackup(w)
	w.Due = 0
	w.StartedAt = p.now
	w.CodeVersion = p.config.CodeVersion
	if !w.Queued {
		w.Deadline = 0
	}
}

// armStart arms the timer that begins a scheduled run.
func (p *Partition) armStart(i *instance, due msg.Time) {
	if i.owned.ttl != nil {
		return
	}
	i.owned.ttl = p.timers.Arm(due, func(p *Partition) {
		i.owned.ttl = nil
		p.queueInbox(i)
		p.beginScheduled(i)
		p.startNext(i)
	})
}

// beginScheduled records that the time of a scheduled run has come.
func (p *Partition) beginScheduled(i *instance) {
	// The run takes the queue of the present program before clearDue, because only a queued run keeps its deadline.
	i.adoptCode(p)
	w := *i.workflow()

	if w.Deadline > 0 && p.now > w.Deadline {
		p.stopRun(i, stop{status: msg.WorkflowFailed, err: msg.Errorf(msg.CodeDeadlineExceeded, "the deadline passed before %s began", i.ref)}, nil)
		return
	}

	r := p.recordOf(i)
	p.clearDue(&w)
	r.Workflow = &w
	p.commit(r)
}
