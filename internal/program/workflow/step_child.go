package workflow

import (
	"cmp"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
	"github.com/holdfast-io/holdfast/internal/program/workflow/journal"
)

// This file starts children, and asks them to stop. It also starts the invocations of services.

// ParentClose decides about a child when its parent ends.
type ParentClose uint8

// The policies for children.
const (
	CloseCancel  ParentClose = iota // cancel the child
	CloseAbandon                    // let the child run
	CloseWait                       // end the parent after the child
)

// Child starts another workflow.
func (x *Context) Child(o msg.Outgoing, policy ParentClose) *Future {
	r := x.live()
	if x.isCancelled(r) {
		return x.refuse(msg.StepChild, o.Target.String(), policy != CloseCancel)
	}
	if o.OnConflict.IsConditional() {
		r.markPolicy(&o)
	}
	o.Kept = policy != CloseCancel
	f := x.message(msg.StepChild, &o)
	if f.state != stepRefused { // the turn may have ended after the mark, and msg.WideCancellation have followed
		r.addChild(&child{target: o.Target, affinity: o.Affinity, policy: policy})
	}
	return f
}

// markPolicy records the policy of the child that the run starts next. It leaves a start alone that the journal has without
// this mark: the step's hash reports that difference.
func (r *run) markPolicy(start *msg.Outgoing) {
	mark := msg.PolicyMark(start.OnConflict, start.Target.String())
	if r.cursor.Peek() == nil || r.cursor.HasPatch(mark.Hash) {
		r.addStep(journal.Request{Kind: msg.StepPatch, Name: [3]string{mark.Name}, Hash: mark.Hash})
	}
}

// addChild notes the child of the step that was just added.
func (r *run) addChild(c *child) {
	if c.policy == CloseAbandon && !r.cursor.Replaying() {
		r.writer.LastStep().SetAbandoned()
	}
	r.work.addChild(r.cursor.Steps(), c)
}

// cancelChild cancels a child, unless it outlives its parent.
func (r *run) cancelChild(step msg.StepNumber) {
	c := r.work.children[step]
	if c == nil || c.policy == CloseAbandon || c.cancelSent {
		return
	}
	c.cancelSent = true
	r.writer.Send(cmp.Or(c.cancel, &msg.Outgoing{Target: c.target, Affinity: c.affinity, Kind: msg.MessageCancel}))
}

// cancelUnawaited cancels the children with CloseCancel or another policy, if a deadlock has ended the wait for them.
func (r *run) cancelUnawaited(also ParentClose) {
	for _, step := range sorted(r.work.children) {
		if c := r.work.children[step]; r.work.open[step] == nil && (c.policy == CloseCancel || c.policy == also) {
			r.cancelChild(step)
		}
	}
}

// stopChild asks the child of a step to stop, if the step has one. A run that the step has only joined continues, and
// the step gets its outcome. An invocation gets only the final request, because a second one would end its compensations.
func (r *run) stopChild(step msg.StepNumber) {
	c := r.work.children[step]
	if c != nil && c.policy == CloseWait {
		r.work.noteStop(r.work.open[step])
	}
	if c == nil || c.policy == CloseAbandon || c.target.Kind == invoke.Kind || r.end.phase >= phaseAwaiting {
		r.cancelChild(step)
		return
	}
	c.askedToStop = true
	if r.cursor.Replaying() {
		return
	}
	marks := msg.MarksOf(msg.RareMarks{Call: msg.CallMarks{StillWaits: true}})
	r.writer.Send(&msg.Outgoing{Target: c.target, Affinity: c.affinity, Kind: msg.MessageCancel, Marks: marks})
}

// Invoke is Child for an invocation of a service. The message is from invoke.Start.
func (x *Context) Invoke(in *invoke.Input, start msg.Outgoing, policy ParentClose) *Future {
	r := x.live()
	if x.isCancelled(r) {
		return x.refuse(msg.StepChild, in.Service+" "+in.Handler, policy != CloseCancel)
	}

	c := &child{target: in.ID.Ref(), policy: policy}
	if start.Target != c.target || (in.Sort == invoke.SortExclusive && r.writer.Facts()) {
		c.cancel = new(invoke.Through(in.Object(), invoke.ObjectCancel, in.ID))
	}

	start.Kept = policy != CloseCancel
	f := x.addInvocation(msg.StepChild, in, start)
	r.addChild(c)
	return f
}

// SendInvocation is Send for an invocation of a service.
func (x *Context) SendInvocation(in *invoke.Input, start msg.Outgoing) {
	x.live()
	start.Kind = msg.MessageSend
	x.addInvocation(msg.StepSend, in, start)
}

// addInvocation adds a step and sends its message. The step names the run, also if the message goes to
// an object. Its input is the argument, so that later code is compared with it by value.
func (x *Context) addInvocation(kind msg.StepKind, in *invoke.Input, start msg.Outgoing) *Future {
	w := journal.Request{Kind: kind, Name: [3]string{invoke.Kind, in.ID.String()}}
	if kind == msg.StepSend {
		w.Name[2] = msg.HandlerRun
	}
	x.run.writer.NoteName(in.IdempotencyKey, x.run.cursor.SegmentStart())
	rest := *in
	rest.Argument = nil
	h := journal.Hashing(nil).Number(uint64(kind)).Payload(new(rest.Payload())).Number(uint64(start.NotBefore))
	start.Step, _ = x.run.addStepWith(&w, Receiver{Kind: in.Service, Name: in.Handler}, msg.Payload{Body: in.Argument},
		func(argument msg.Payload) msg.Fingerprint { return h.SumWith(&argument) })
	if x.run.writer.Facts() {
		start = invoke.Book(in, start, kind == msg.StepChild)
	}
	x.run.writer.Send(&start)
	return x.openStep(kind, start.Step)
}
