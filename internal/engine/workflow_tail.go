package engine

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file carries cancellations, signals and callers over the tail call of a workflow.
// See docs/design/starts-and-signals.md#tail-calls.

// hopsMax bounds the runs that pass one signal on. Ended runs may name each other as their next.
const hopsMax = 256

// beginning returns the first deliveries of a run. If the run before it was asked to stop, the
// run gets that request before its first step.
func beginning(start msg.Delivery, cancelling bool) []msg.Delivery {
	if cancelling && !invariant.Mutated(invariant.DropCancelAtTail) {
		return []msg.Delivery{start, {Kind: msg.DeliveryCancel, Name: msg.InheritedCancellation}}
	}
	return []msg.Delivery{start}
}

// hasCancellation reports whether a run has got a request to stop that matches. It reads the whole
// journal, which is slow but rare.
func (i *instance) hasCancellation(matches func(name string) bool) bool {
	is := func(d msg.Delivery) bool { return d.Kind == msg.DeliveryCancel && matches(d.Name) }
	return slices.ContainsFunc(i.workflow().Begin, is) || slices.ContainsFunc(i.journal(), func(item []byte) bool {
		entry, err := msg.DecodeEntry(item)
		return err == nil && slices.ContainsFunc(entry.Deliveries, is)
	})
}

// knowsCancellation reports whether a run has got a request to stop, or will get one. Cancelling
// alone does not tell: earlier versions kept it over a tail call, and dropped the request.
func (i *instance) knowsCancellation() bool {
	if !i.workflow().Cancelling {
		return false
	}
	for a := range i.owned.inbox.All() {
		if a.message.Kind == msg.MessageCancel {
			return true
		}
	}
	return i.hasCancellation(func(string) bool { return true })
}

// ignoresCancellation reports whether a run that makes a tail call has inherited a cancellation.
// None of its waits would block, so a loop that ignores errors would spin for ever.
func (f runRecord) ignoresCancellation() bool {
	return f.w.Cancelling && f.i.hasCancellation(func(name string) bool { return name == msg.InheritedCancellation })
}

// handOver writes the tail call of another instance, and the signals that the run has not
// received. If one workflow waits for the run, the target replies to that, and the run ends: a
// chain of tail calls thus keeps no runs open but its first. Otherwise the run waits for the
// result, and handOver returns nil. It also waits if it keeps its locks for the tail call.
func (f runRecord) handOver(o *msg.Outcome) *ending {
	p := f.p
	w := f.w
	tail := o.Tail
	kind := msg.MessageTailCall
	to := msg.ReplyTo{Origin: p.config.Partition, Target: f.i.ref, Run: w.Run}
	locked := tail.Hold && len(w.Locks) > 0 && !p.kinds[tail.Target.Kind].isWorkflow() // a workflow locks the lent keys itself

	// If the caller is an entity, such as a schedule, the run stays open. An ended run could expire
	// before the schedule cancels it.
	direct := !locked && len(w.Callers) == 1 && w.Callers[0].Workflow() && !w.Callers[0].Entity()
	if direct {
		to = w.Callers[0]
	} else if len(w.Callers) == 0 {
		// No caller waits for an error, so a tail call that fails without an effect becomes a dead letter
		// (docs/design/messages.md#dead-letters).
		kind = msg.MessageSend
	}

	m := messageTo(f.i.ref, tail, kind, to, "")
	m.Chain = w.Chain
	m.Cancelling = w.Cancelling
	m.Sent = direct && p.kinds[tail.Target.Kind].isWorkflow() // the caller may have ended, and this run keeps no result
	if tail.Hold {
		f.lendLocks(m)
	}
	f.addLineage(m)
	f.spareOwnChild(m, o.Steps)
	p.channels.Send(f.Record, m, p.partitionOf(tail.Target, tail.Affinity))
	f.sendSignals(tail.Target, f.carry(o.Begin))

	if !locked {
		p.unlockKeys(f.Record, f.i, w)
	}
	w.Next = tail.Target
	w.Promises = nil
	w.Chain = nil
	w.Hold = msg.Holder{}

	// A later cancellation follows the tail call under this address, which spares a run that has refused
	// the call. An earlier cancellation is in the message already.
	if tail.Handler == msg.HandlerRun && !w.Cancelling {
		w.NextCaller = addressFingerprint(to)
	}

	if !direct {
		return nil
	}
	w.Status = msg.WorkflowCompleted
	w.EndedAt = p.now
	w.Callers = nil
	return &ending{workflow: w, signals: f.endDelayedSignals()}
}

// isTailOfRun reports whether a message is a tail call for whose result a run waits.
func isTailOfRun(m *msg.Message) bool {
	return m.ReplyTo.Workflow() && (m.Kind == msg.MessageTailCall || m.ReplyTo.Step == 0)
}

// lacksResult reports whether a start waits for the result of an ended run that has handed its caller on.
func (in *input) lacksResult(w *msg.Workflow) bool {
	return hasNoResult(w, in.handler) && (in.hasCaller() || isTailOfRun(in.message) || in.message.Invocation.IsRemoteStart())
}

// hasNoResult reports whether a run has completed by handing its caller on, although its function has a result.
func hasNoResult(w *msg.Workflow, function *handler) bool {
	return w.Status == msg.WorkflowCompleted && w.HandedOver() && len(w.Output.Body) == 0 && w.Output.ContentType == "" && function.Output != nil
}

// sendSignals writes signals for another run of the workflow into the record.
func (f runRecord) sendSignals(to msg.Ref, signals []msg.Delivery) {
	for n := range signals {
		sender, marks := sentBy(&signals[n])
		signal := &msg.Outgoing{Target: to, Handler: signals[n].Name, Payload: signals[n].Payload, Headers: signals[n].Headers, Marks: marks}
		f.p.channels.Send(f.Record, messageTo(sender, signal, msg.MessageSignal, msg.ReplyTo{}, ""), f.p.partitionOf(to, ""))
	}
}

// sentBy returns the sender and the marks of the message for a signal that a run has not received.
func sentBy(signal *msg.Delivery) (sender msg.Ref, marks msg.Marks) {
	o := signal.By
	if o == nil {
		return sender, marks
	}
	marks = msg.MarksOf(msg.RareMarks{Call: msg.CallMarks{Reason: o.Reason}})
	marks.SetCaller(o.Caller)
	return o.Sender, marks
}

// addressFingerprint identifies a step that waits, whichever partition has it.
func addressFingerprint(to msg.ReplyTo) msg.Fingerprint {
	return msg.FingerprintOf(to.Target.Namespace, to.Target.Kind, to.Target.Key, fmt.Sprint(to.Run, " ", to.Step))
}

// isResultFor reports whether an address is that of a run that waits for the result of its own
// tail call. No step has the number 0.
func (i *instance) isResultFor(to *msg.ReplyTo) bool {
	return to.Target == i.ref && to.Run == i.workflow().Run && to.Step == 0
}

// cancels reports whether a cancellation is meant for a run. One that follows a tail call names
// the caller, because the target's id may belong to a run that has refused that call.
func cancels(m *msg.Message, w *msg.Workflow) bool {
	if isFromJoiner(m, w) {
		return false
	}
	caller := m.Payload.Body
	return len(caller) == 0 || bytes.Equal(caller, w.NextCaller[:]) || slices.ContainsFunc(w.Callers, func(to msg.ReplyTo) bool {
		f := addressFingerprint(to)
		return bytes.Equal(caller, f[:])
	})
}

// cancelNext asks the run to stop to which this one has handed over. It does so once, so that a
// cancellation does not circle.
func (f runRecord) cancelNext(headers []msg.Header, marks msg.Marks) {
	if caller := f.w.NextCaller; !caller.IsZero() {
		f.sendCancel(&msg.Outgoing{Target: f.w.Next, Payload: msg.Payload{Body: caller[:]}, Headers: headers, Marks: marks})
		f.w.NextCaller = msg.Fingerprint{}
	}
}

// sendCancel writes a request to stop into the record.
func (f runRecord) sendCancel(out *msg.Outgoing) {
	m := messageTo(f.i.ref, out, msg.MessageCancel, msg.ReplyTo{}, "")
	f.p.channels.Send(f.Record, m, f.p.partitionOf(out.Target, ""))
}

// passesSignals reports whether a run has handed over to a run of the same workflow.
func (i *instance) passesSignals() bool {
	w := i.workflow()
	return w.Next.Kind == i.ref.Kind && !w.NextCaller.IsZero()
}

// passOn processes an input of a run that has handed over, if it is the result of the tail call, a
// cancellation, or a signal for the next run. It reports whether it has.
func (p *Partition) passOn(in *input) bool {
	i, m := in.target, in.message
	w := *i.workflow()
	result := m.Kind == msg.MessageReply && !w.Status.Ended() && i.isResultFor(&m.ReplyTo)
	cancel := m.Kind == msg.MessageCancel && !w.NextCaller.IsZero() && cancels(m, &w)
	if !result && !cancel && (in.mode() != msg.ModeSignal || !i.passesSignals() || m.Hops >= hopsMax) {
		return false
	}

	if result && w.Cancelling {
		p.buryExcessSignals(i)
	}
	f := runRecord{p.recordOf(i), p, i, &w}
	p.consumeInput(f.Record, in, &msg.Outcome{})
	switch {
	case result:
		lineage := w.LineageOrZero()
		lineage.Superseded = lineage.Superseded && m.Err != nil // a result stays: see renews
		w.SetLineage(lineage)
		w.NextCaller = msg.Fingerprint{}
		f.Workflow = &w
		end := f.finishRun(&msg.Outcome{Output: m.Payload, Err: m.Err})
		p.commit(f.Record)
		p.replyEnd(i, end, f.Index)
	case cancel:
		f.cancelNext(m.Headers, m.Marks)
		w.SetLineage(cancelledBy(w.LineageOrZero(), m))
		w.Cancelling = true
		f.Workflow = &w
		p.commit(f.Record)
	default:
		out := &msg.Outgoing{Target: w.Next, Handler: m.Handler, Payload: m.Payload, Headers: m.Headers, Marks: m.Marks}
		signal := messageTo(m.Sender, out, msg.MessageSignal, msg.ReplyTo{}, m.Traceparent)
		signal.Hops = m.Hops + 1
		p.channels.Send(f.Record, signal, p.partitionOf(w.Next, ""))
		in.ran = true // so its key is remembered
		p.commitAndReply(f.Record, in, &msg.Outcome{})
	}
	return true
}

// handedOverError returns the error of a request that only the next run could serve.
func handedOverError(i *instance) *msg.Error { return handedOverTo(i.ref, i.workflow().Next) }

func handedOverTo(run, next msg.Ref) *msg.Error {
	return msg.Errorf(msg.CodeConflict, "%s has ended with a tail call: ask %s instead", run, next)
}
