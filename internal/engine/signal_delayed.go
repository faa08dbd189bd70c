package engine

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file ends the delayed signals of a run that is called off (docs/design/starts-and-signals.md#delayed-signals).
//
// Invariants:
//
//  1. When the end of such a run is durable, so are the dead letters of those signals. No later run can get one.
//  2. Their letters are in the record of that end, unless they need more than one part. The other parts precede it.

// isCalledOff reports whether a run that ends with a status and an error was cancelled, terminated or replaced.
// An erasure leaves no dead letters.
func isCalledOff(w *msg.Workflow, status msg.WorkflowStatus, err *msg.Error) bool {
	if status == msg.WorkflowTerminated {
		return err.Code != msg.CodeErased
	}
	return w.Cancelling || status == msg.WorkflowCancelled
}

// delayedSignals returns the signals that end with the present run if that is called off. Their time may have come,
// but they are not queued yet.
func (i *instance) delayedSignals() (list []*accepted) {
	// The id of an invocation gets no other run, and the signals of a remote child are for another application.
	if i.kind.isForeign() || i.kind.isRemoteChild() {
		return nil
	}

	nextStart := msg.Never
	for a := range i.owned.inbox.All() {
		switch m := a.message; {
		case !a.isDelayed():
		case i.isStart(m):
			nextStart = min(nextStart, m.NotBefore)
		case a.input == nil && i.isSignal(m) && !i.kind.startsRun(m.Handler):
			list = append(list, a)
		}
	}

	// The later ones are meant for the run of that start.
	return slices.DeleteFunc(list, func(a *accepted) bool { return a.message.NotBefore >= nextStart })
}

// buryExcessSignals records the dead letters of as many delayed signals that the others fit into the record of the
// run's end. The caller has not begun that record yet.
func (p *Partition) buryExcessSignals(i *instance) {
	list := i.delayedSignals()
	var part letterPart
	first := 0
	for n, a := range list {
		signal := msg.Delivery{Payload: a.message.Payload}
		if part.take(&signal) {
			continue
		}

		f := runRecord{p.recordOf(i), p, i, i.workflow()}
		ended := f.buryDelayed(list[first:n])
		p.commit(f.Record)
		replyAnswered(p, ended, f.Index)

		first = n
		part = letterPart{}
		part.take(&signal)
	}
}

// endDelayedSignals writes the dead letters of the delayed signals into the record of a run's end, if the run
// was called off. It returns the answers for their senders.
func (f runRecord) endDelayedSignals() []msg.Answer {
	if !isCalledOff(f.w, f.w.Status, f.w.Err) {
		return nil
	}
	return f.buryDelayed(f.i.delayedSignals())
}

// buryDelayed writes into the record that some delayed signals are dead letters, and returns the answers for their senders.
func (f runRecord) buryDelayed(signals []*accepted) []msg.Answer {
	p := f.p
	first := len(f.Answers)
	for _, a := range signals {
		p.timers.Disarm(a.timer)
		a.timer = nil
		in := p.acceptedInput(a)
		m := in.message

		err := msg.Errorf(msg.CodeConflict, "%s was cancelled, terminated or replaced before the signal was due: redeliver it to reach a later run", f.i.ref)
		p.consumeInput(f.Record, in, &msg.Outcome{Err: err})
		p.addDeadLetter(f.Record, in.deadLetter(err.Message))

		answer := answerOf(m.Invocation, msg.Payload{}, err)
		if wantsReply(m) {
			replier{p, msg.ImpactNone}.send(f.Record, f.i.ref, &m.ReplyTo, &answer, m.Traceparent)
		} else if p.isPending(in) {
			p.answers.Complete(f.Record, answer)
		}
	}
	return f.Answers[first:]
}
