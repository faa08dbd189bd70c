package engine

import "github.com/holdfast-io/holdfast/internal/msg"

// This file decides what the start of a child does after a restart.
//
// A restarted parent would attach to the old outcome of its child. The child starts anew instead if the restart asks for it, has
// itself cancelled the child, or has sent it a verdict. The first two reasons pass on to its children, and over tail calls.
// They travel in headers, which are no part of a step.

// addLineage adds to a message of a run what its child, or the target of its tail call, has to know about
// restarts.
func (f runRecord) addLineage(m *msg.Message) {
	l := f.w.Lineage
	if l != nil || f.w.Follows || f.w.Anew {
		f.markLaterStart(m)
	}
	if l == nil {
		return
	}

	starts := (m.Kind == msg.MessageCall || isTailOfRun(m)) && m.Handler == msg.HandlerRun && f.p.kinds[m.Target.Kind].isWorkflow()
	switch {
	case l.Superseded && (m.Kind == msg.MessageCancel || (starts && m.Cancelling)):
		m.Marks.Update(func(marks *msg.RareMarks) { marks.Restart.Superseded = true })
	case l.Renewal != "" && starts:
		m.Marks.Update(func(marks *msg.RareMarks) { marks.Restart.Renewal = l.Renewal })
	}
	if starts {
		addUndone(m, l)
		f.markRepeat(m)
	}
}

// supersedes reports whether a message cancels a child whose parent is replaced by another run.
func supersedes(m *msg.Message) bool {
	return (m.Kind == msg.MessageCancel || m.Cancelling) && m.Marks.Restart().Superseded
}

// renews reports whether a start begins a new run unless the present one completes. A restart renews
// each run once. A run that has handed its caller on counts as completed, unless the restart has
// cancelled its target.
func renews(start *msg.Message, w *msg.Workflow) bool {
	if !start.ReplyTo.Workflow() || w.Tombstone {
		return false
	}
	l := w.LineageOrZero()
	renewal := start.Marks.Restart().Renewal
	if w.Status == msg.WorkflowCompleted {
		return l.Verdict.Repeats || (l.Superseded && w.HandedOver()) || redoes(start, w)
	}
	return l.Superseded || (renewal != "" && renewal != l.Renewal)
}

// awaitsEnd reports whether the input at a place of the queue waits for the end of a run that was
// asked to stop: it is a start that renews the run, or follows such a start from the same sender.
func (i *instance) awaitsEnd(place int, w *msg.Workflow) bool {
	in := *i.live.queue.At(place)
	sender := in.message.Sender
	if (!w.Cancelling && !w.Paused) || sender.Kind == "" || in.message.Kind == msg.MessageReply || i.isResultFor(&in.message.ReplyTo) {
		return false
	}

	stopping, superseded := w.Cancelling, false
	for n := range place + 1 {
		switch before := *i.live.queue.At(n); {
		case before.message.Sender != sender:
		case before.message.Kind == msg.MessageCancel: // it waits at a paused run
			stopping = true
			superseded = superseded || supersedes(before.message)
		case stopping && before.mode() == msg.ModeWorkflow && (superseded || renews(before.message, w)):
			return true
		}
	}
	return false
}

// lineageAfter returns the lineage of a run after the requests to stop among the inputs of a turn.
func (g *group) lineageAfter(w *msg.Workflow) msg.Lineage {
	l := w.LineageOrZero()
	for _, in := range g.inputs {
		if in.message.Kind == msg.MessageCancel {
			l = cancelledBy(l, in.message)
		}
	}
	return l
}

// cancelledBy returns the lineage of a run after a request to stop.
func cancelledBy(l msg.Lineage, m *msg.Message) msg.Lineage {
	l.Superseded = l.Superseded || supersedes(m)
	if l.CancelledBy == nil {
		l.CancelledBy = msg.OriginOf(m.Sender, m.Marks)
	}
	return l
}

// The functions below let a restarted parent find its child with RejectIfOpen, if an operator has restarted that before. The policy
// alone would do the child's work a second time. See msg.VerdictRepaired.

// markRepeat marks a start with RejectIfOpen, unless its run has a lineage only because its id was used again. A
// restarted run may never reach its call, and the verdict must not cost a later run or pass its child.
func (f runRecord) markRepeat(start *msg.Message) {
	l := f.w.Lineage
	if start.OnConflict != msg.ConflictRejectIfOpen || l.Earlier == 0 || f.w.Follows {
		return
	}
	if !l.Replaced || f.w.Starter != msg.StarterOutside { // the restart of an ancestor may have replaced it
		start.Marks.Update(func(marks *msg.RareMarks) { marks.Restart.Repeat = true })
	}
}

// repeatsRepaired reports whether a start is the one for which a run, which may be nil, has that verdict.
func (in *input) repeatsRepaired(w *msg.Workflow) bool {
	if w == nil || w.Lineage == nil || w.Lineage.Verdict != msg.VerdictRepaired || w.Tombstone {
		return false
	}
	m := in.message
	return m.Marks.Restart().Repeat && w.Starter == msg.StarterOf(m.Sender) && in.target.wasStartedWith(m.Payload)
}

// joinRepaired gives such a start the outcome of the run, now or at its end. The same record removes the verdict,
// because the parent's next call asks for other work.
func (p *Partition) joinRepaired(in *input, w *msg.Workflow) {
	next := withVerdict(*w, msg.Verdict{})
	r := p.recordOf(in.target)
	r.Workflow = next
	in.repeats = true
	if !w.Status.Ended() {
		p.joinInto(r, in, next)
		return
	}

	o := &msg.Outcome{Output: w.Output, Err: w.Err}
	if in.lacksResult(w) {
		o = &msg.Outcome{Err: handedOverError(in.target)}
	}
	p.consumeInput(r, in, o)
	p.commitAndReply(r, in, o)
}
