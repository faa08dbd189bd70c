package engine

import "github.com/holdfast-io/holdfast/internal/msg"

// This file lets a restarted parent find its child with RejectIfOpen, if an operator has restarted that before.
// The policy alone would do the child's work a second time. See msg.VerdictRepaired.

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
