package engine

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/engine/lock"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file ends the runs of workflows. They begin in start.go.

// runRecord is a record that changes the run of a workflow.
type runRecord struct {
	*msg.Record
	p *Partition
	i *instance
	w *msg.Workflow // the header after the record
}

// sendStep writes a message of a workflow into the record. The reply goes to the step that
// waits for it. Last is true in the last turn of the run.
func (f runRecord) sendStep(out *msg.Outgoing, traceparent string, last bool) {
	if f.refuseMessage(out) {
		return
	}
	kind, to := out.Kind, msg.ReplyTo{}
	if out.Step > 0 {
		to = msg.ReplyTo{Origin: f.p.config.Partition, Target: f.i.ref, Run: f.w.Run, Step: out.Step}
	}
	switch {
	case kind == 0 && out.Step > 0:
		kind = msg.MessageCall
	case kind == 0:
		kind = msg.MessageSend
	}
	m := messageTo(f.i.ref, out, kind, to, traceparent)
	// A refusal leaves no run, and the parent of such a child may never read it.
	m.Sent = out.Kept && !invariant.Mutated(invariant.LoseRefusedChild)
	if k := f.p.kinds[out.Target.Kind]; last && kind == msg.MessageCall && k != nil { // no turn follows that could read an error
		h := k.handlers[out.Handler]
		m.Sent = m.Sent || h != nil && h.Mode == msg.ModeUpdate
	}
	f.addLineage(m)
	lock.SetLock(m, f.i.holder(f.w), f.w, out.Hold)
	f.p.sendOrRaise(f.Record, m, out)
}

// ending is the end of a run, with the waiters in this partition that get a reply.
type ending struct {
	workflow *msg.Workflow
	waiting  []msg.InvocationID
	reply    msg.Reply
	signals  []msg.Answer // of the delayed signals that end with the run
}

// finishRun writes the end of a run whose function has returned. It returns nil if another
// run of the same workflow follows, or the run waits for the result of its tail call.
func (f runRecord) finishRun(o *msg.Outcome) *ending {
	f.Tasks = withoutSteps(f.Tasks)
	p, w := f.p, f.w
	if o.Tail != nil && o.Err == nil {
		if f.ignoresCancellation() {
			return f.endRun(msg.WorkflowCancelled, msg.Payload{}, cancelledError(f.i.ref))
		}
		if o.Tail.Target == f.i.ref { // the callers wait for the next run
			p.unlockKeys(f.Record, f.i, w)
			o.Begin = f.carry(o.Begin)
			f.clearJournal()
			f.numberNextPass()
			w.Input, w.Promises, w.CodeVersion = f.i.lastingInput(), nil, p.config.CodeVersion
			w.Seed = p.config.Facts.seed(f.i, p.index+1)
			w.Closed = 0
			if w.Lineage != nil {
				*w = *withVerdict(*w, forLaterPass(w.Lineage.Verdict))
			}
			p.checks.dateInput(w, p.now)
			first, _ := f.i.firstDelivery()
			start := msg.Delivery{Kind: msg.DeliveryStart, Name: first.Name, Payload: o.Tail.Payload, Headers: first.Headers, Marks: first.Marks}
			w.Begin = append(beginning(start, w.Cancelling), o.Begin...)
			return nil
		}
		return f.handOver(o)
	}
	switch {
	case o.Err == nil:
		return f.endRun(msg.WorkflowCompleted, o.Output, nil)
	case o.Err.Code == msg.CodeCancelled && w.Cancelling && !o.UndoFailed:
		return f.endRun(msg.WorkflowCancelled, o.Output, o.Err)
	default:
		return f.endRun(msg.WorkflowFailed, o.Output, o.Err)
	}
}

// withoutSteps removes the activities for which a run would wait that is ending. Those of
// earlier turns end with the run: see folding.replaceHeader.
func withoutSteps(tasks []msg.Task) []msg.Task {
	return slices.DeleteFunc(tasks, func(t msg.Task) bool { return endsWithRun(&t) })
}

func cancelledError(ref msg.Ref) *msg.Error {
	return msg.Errorf(msg.CodeCancelled, "%s was cancelled", ref)
}

// endRun writes the end of a run into the record, with the replies to its callers. The
// result contains the callers that wait in this partition, for replyEnd.
func (f runRecord) endRun(status msg.WorkflowStatus, output msg.Payload, err *msg.Error) *ending {
	p, w := f.p, f.w
	w.Status, w.Output, w.Err, w.EndedAt = status, answerOf(msg.InvocationID{}, output, err).Payload, err, p.now
	if w.Lineage != nil && w.Lineage.Verdict.Unread != 0 {
		f.repeatRefunds()
	}
	end := f.replyCallers()
	end.signals = f.endDelayedSignals()
	p.unlockKeys(f.Record, f.i, w)
	w.Promises, w.Paused, w.Unfinished, w.Yielded = nil, false, false, false
	if f.i.entries() == 0 { // a restart needs the input of a run without any turn, or all that follows a cut
		w.Begin = w.Begin[:min(len(w.Begin), 1)]
	}
	w.Chain, w.Hold, w.Permits = nil, msg.Holder{}, ""
	return end
}

// replyCallers writes the result of an ended run into the record, for as many callers as fit. The
// others stay in the header, for sendRest. A termination, whose error is short, leaves none: another
// run may follow it at once.
func (f runRecord) replyCallers() *ending {
	p, w, answer := f.p, f.w, answerOf(msg.InvocationID{}, f.w.Output, f.w.Err)
	end, count := &ending{workflow: w, reply: answers.ReplyOf(&answer)}, len(w.Callers)
	if bytes := len(w.Output.Body) + w.Err.Size(); bytes > 0 && w.Status != msg.WorkflowTerminated {
		count = min(count, max(p.config.Limits.RecordBytesMax/bytes, 1))
	}
	for n := range count {
		to := &w.Callers[n]
		answer.Invocation = to.Invocation
		if !p.isHere(to) {
			m := replyMessage(f.i.ref, to, &answer, w.Traceparent, msg.ImpactPossible)
			verdicts{p}.nameRun(m, w)
			m.OldChild = f.isOldRemoteChildOf(to.Target)
			p.channels.Send(f.Record, m, to.Origin)
			continue
		}
		p.answers.Complete(f.Record, answer)
		end.waiting = append(end.waiting, to.Invocation)
	}
	if w.Callers = w.Callers[count:]; len(w.Callers) == 0 {
		w.Callers = nil
	}
	return end
}

// replyEnd replies to the callers in this partition that wait for the end of a run. It does
// nothing if end is nil.
func (p *Partition) replyEnd(i *instance, end *ending, index msg.Index) {
	if end == nil {
		return
	}
	replyAnswered(p, end.signals, index)
	for _, id := range end.waiting {
		reply := end.reply
		reply.Invocation, reply.Workflow = id, end.workflow
		p.replyWaiting(id, index, reply)
	}
	if !i.owned.unasked { // endOf is a hash
		p.replyWaiting(p.endOf(i.ref), index, msg.Reply{Found: true, Workflow: end.workflow})
	}
}

// endOf returns the invocation that stands for the end of a workflow. Requests that
// describe the workflow at its end wait for it.
func (p *Partition) endOf(ref msg.Ref) msg.InvocationID {
	return p.derivedInvocation(msg.FingerprintOf("end", ref.Namespace, ref.Kind, ref.Key))
}

// The reasons for which a run is terminated.
const (
	byOperator = "on request"
	replaced   = "another run replaces it"
)

// stop describes the end of a run from outside.
type stop struct {
	status   msg.WorkflowStatus
	err      *msg.Error
	by       *msg.Origin // may be nil
	replaced bool        // another run of the id follows
	alone    bool        // its children are not cancelled
}

// terminateRun ends the run of a workflow at once, and returns the index of the record. If
// note is not nil, it may add to the record.
func (p *Partition) terminateRun(i *instance, by *msg.Origin, why string, note func(*msg.Record)) msg.Index {
	return p.stopRun(i, stop{msg.WorkflowTerminated, msg.Errorf(msg.CodeCancelled, "%s was terminated: %s", i.ref, why), by, why == replaced, false}, note)
}

// stopRun is terminateRun with any status and error.
func (p *Partition) stopRun(i *instance, s stop, note func(*msg.Record)) msg.Index {
	p.stopTurn(i)
	w := *i.workflow()
	if isCalledOff(&w, s.status, s.err) {
		p.buryExcessSignals(i)
	}
	f := runRecord{p.recordOf(i), p, i, &w}
	if !s.alone {
		f.cancelChildren(s.replaced)
	}
	lineage := w.LineageOrZero()
	if s.status == msg.WorkflowCancelled {
		lineage.CancelledBy = s.by
	} else {
		lineage.TerminatedBy = s.by
	}
	w.SetLineage(lineage)
	if f.mayUseBorrowedKeys() {
		f.revoke(s.err)
	}
	if s.err.Code != msg.CodeErased {
		f.endSignals(true)
	}
	abandoned := f.abandonRequests(s)
	end := f.endRun(s.status, msg.Payload{}, s.err)
	f.Workflow = &w
	if note != nil {
		note(f.Record)
	}
	p.commit(f.Record)
	replyAnswered(p, abandoned, f.Index)
	p.replyEnd(i, end, f.Index)
	return f.Index
}

// stopTurn abandons the turn or query that a workflow runs, and resumes the workflow if it
// is parked.
func (p *Partition) stopTurn(i *instance) {
	if i.live == nil {
		return
	}
	i.withdrawTurn(p.out)
	if entry := i.live.running; entry != nil {
		if p.runs.remove(entry.id); entry.group != nil {
			entry.group.putBackInputs()
		} else {
			p.queues.putBack(entry.input)
		}
	}
	if i.live.parked != nil {
		p.unpark(i)
	}
	i.live.retryAt, i.live.wide = 0, nil
}

// cancelChildren asks the children of a workflow to stop whose end the workflow awaits, or the
// run to which it has handed over. It reads the whole journal, which is slow but rare.
// Superseded is true if another run of the id follows.
func (f runRecord) cancelChildren(superseded bool) {
	var marks msg.Marks
	if superseded {
		marks = msg.MarksOf(msg.RareMarks{Restart: msg.RestartMarks{Superseded: true}})
	}
	f.cancelNext(nil, marks)
	_, journal := f.i.field(msg.JournalField)
	if journal == nil {
		return
	}
	var children []msg.Ref     // by step; zero: the step has ended, or is no child
	attaches := map[int]bool{} // the places of invocations that the run only waits for
	for _, item := range journal.Items {
		entry, err := msg.DecodeEntry(item)
		if err != nil {
			return // a newer version has written it, and its steps are unknown
		}
		for n := range entry.Deliveries {
			if d := &entry.Deliveries[n]; d.Kind == msg.DeliveryOutcome && d.Step > 0 && int(d.Step) <= len(children) && !d.Err.IsOngoing() {
				children[d.Step-1] = msg.Ref{}
			}
		}
		for n := range entry.Steps {
			child := msg.Ref{}
			if s := &entry.Steps[n]; s.Kind == msg.StepChild && !s.IsAbandoned() {
				child = msg.ParseRef(s.Name)
			} else if s.Kind == msg.StepCall && f.i.kind.isForeign() {
				if to, handler := s.Addressee(); to.Kind == f.i.ref.Kind && handler == msg.HandlerRun {
					child, attaches[len(children)] = to, true
				}
			}
			children = append(children, child)
		}
	}
	for n, child := range children {
		switch {
		case child.Kind == "":
		case attaches[n]:
			f.sendDetach(child)
		default:
			f.sendCancel(&msg.Outgoing{Target: child, Marks: marks})
		}
	}
}
