package engine

import (
	"cmp"
	"fmt"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file bounds values and batches by bytes. A value above Limits.RecordBytesMax becomes a final error where it is made. A batch
// ends at msg.BatchBytes, and the next one takes the rest. See docs/design/engine-failures.md#large-values-and-batches.

// batchBytes returns the size at which the inputs of a turn, or the records of a step, are enough.
func (p *Partition) batchBytes() int { return msg.BatchBytes(p.config.Limits.RecordBytesMax) }

// shownBytes returns the size to which texts for operators are cut.
func (p *Partition) shownBytes() int { return msg.ShownBytes(p.config.Limits.RecordBytesMax) }

// stepLoad is the part of a step's records that was measured.
type stepLoad struct{ records, bytes int }

// isStepFull reports whether the step in progress should leave further work to a tick.
func (p *Partition) isStepFull() bool {
	for ; p.load.records < len(p.out.Records); p.load.records++ {
		p.load.bytes += p.out.Records[p.load.records].Size()
	}
	return p.load.bytes >= p.batchBytes()
}

// add adds a delivery to the group.
func (g *group) add(d msg.Delivery) {
	if d.Retries != nil {
		d.Retries = &msg.Retries{Count: d.Retries.Count, FailedAt: d.Retries.FailedAt, Err: d.Retries.Err.Shortened(g.p.shownBytes())}
	}
	if g.deliveries == nil { // most turns have one input, and append would compute a capacity first
		g.deliveries = make([]msg.Delivery, 0, 1)
	}
	g.deliveries = append(g.deliveries, d)
	g.bytes += d.Size()
}

// isFull reports whether the group takes no further input.
func (g *group) isFull() bool {
	return len(g.inputs) >= groupMax || (g.bytes >= g.p.batchBytes() && !invariant.Mutated(invariant.CountInputsOnly))
}

// resultBytesMax returns the limit of a run's result. An initialiser's result is a state.
func (p *Partition) resultBytesMax(i *instance) int {
	if i.initialising() {
		return min(p.config.Limits.RecordBytesMax, cmp.Or(i.kind.StateBytesMax, p.config.Limits.StateBytesMax))
	}
	return p.config.Limits.RecordBytesMax
}

// shortenTexts cuts the text of a fault or a panic.
func (p *Partition) shortenTexts(o *msg.Outcome) {
	if o.Fault != "" {
		o.Fault = msg.Shortened(o.Fault, p.shownBytes())
	}
	if o.Panicked {
		o.Err = o.Err.Shortened(p.shownBytes())
	}
}

// limitEnd replaces the result, the error or the tail call of a run by an error if it is too large.
func (p *Partition) limitEnd(i *instance, o *msg.Outcome) {
	limit := p.config.Limits.RecordBytesMax
	switch {
	case o.Err == nil && o.Tail != nil && len(o.Tail.Payload.Body) > limit:
		o.Err = msg.TooLarge("the input of the tail call of "+i.ref.String(), len(o.Tail.Payload.Body), limit)
		o.Tail = nil
	case len(o.Output.Body)+o.Err.Size() > limit:
		o.Output, o.Err = msg.Limited("workflow", i.ref.String(), o.Output, o.Err, limit)
	}
}

// limitOutcome replaces the outcome of an attempt by a final error if it is too large.
func (a activity) limitOutcome(o *msg.TaskOutcome) {
	limit := a.p.config.Limits.RecordBytesMax
	if a.Silent {
		o.Output = msg.Payload{} // it has no receiver
	}
	bytes := len(o.Output.Body) + o.Err.Size()
	if bytes > limit && a.i.kind.isWide() {
		limit = msg.WideResultBytes(limit)
	}
	if bytes <= limit || invariant.Mutated(invariant.PassLargeOutcome) {
		return
	}

	if o.Err != nil && o.Err.Code == msg.CodePanic {
		o.Output, o.Err = msg.Payload{}, o.Err.Shortened(a.p.shownBytes())
		return
	}

	output, err := msg.Limited("activity", a.Activity, o.Output, o.Err, limit)
	o.Uncertain = o.Uncertain || err != o.Err
	o.Retryable = o.Retryable && err == o.Err
	o.Output, o.Err = output, err
}

// refuseDetail ends an activity whose heartbeat has too large a detail, and reports whether it did.
func (a activity) refuseDetail(detail msg.Payload) bool {
	limit := a.p.config.Limits.RecordBytesMax
	if len(detail.Body) <= limit {
		return false
	}
	a.stop()
	a.running = false
	a.endTask(msg.Payload{}, a.orUnknown(msg.TooLarge("the heartbeat of activity "+a.Activity, len(detail.Body), limit)))
	return true
}

// refuseInput reports whether the input of a step is too large. It then writes the error of the step into
// the record. If no step waits, that reply is a dead letter: the input itself fits into no record.
func (f runRecord) refuseInput(name string, input msg.Payload, step msg.StepNumber) bool {
	p, limit := f.p, f.p.config.Limits.RecordBytesMax
	if len(input.Body) <= limit {
		return false
	}
	err := msg.TooLarge("the input of "+name, len(input.Body), limit)
	if step == 0 {
		id := p.derivedInvocation(msg.FingerprintOf("too large", f.i.ref.String(), fmt.Sprint(p.index, len(f.DeadLetters))))
		p.addDeadLetter(f.Record, msg.DeadLetter{ID: id, Reason: err.Error(), Message: msg.Message{Kind: msg.MessageReply, Target: f.i.ref, Handler: msg.HandlerRun}})
		return true
	}
	to := msg.ReplyTo{Origin: p.config.Partition, Target: f.i.ref, Run: f.w.Run, Step: step}
	replier{p, msg.ImpactNone}.send(f.Record, f.i.ref, &to, &msg.Answer{Err: err}, "")
	return true
}

// refuseMessage is refuseInput for a message. The error of a sent message is a dead letter, too.
func (f runRecord) refuseMessage(out *msg.Outgoing) bool {
	if len(out.Payload.Body) <= f.p.config.Limits.RecordBytesMax {
		return false
	}
	name := out.Handler + " of " + out.Target.String()
	if out.Kind == msg.MessageEventPrepare {
		name = "event " + out.Handler
	}
	if out.Kind == msg.MessageSend && out.Step > 0 {
		f.refuseInput(name, out.Payload, 0)
	}
	return f.refuseInput(name, out.Payload, out.Step)
}

// withoutRefused removes the activities whose inputs are too large; see refuseInput.
func (f runRecord) withoutRefused(tasks []msg.Task) []msg.Task {
	kept := 0
	for n := range tasks {
		t, step := &tasks[n], tasks[n].Step
		if t.Silent {
			step = 0
		}
		if len(t.Input.Body) > f.p.config.Limits.RecordBytesMax && f.refuseInput("activity "+t.Activity, t.Input, step) {
			continue
		}
		if kept < n { // a task is large, and usually stays where it is
			tasks[kept] = *t
		}
		kept++
	}
	return tasks[:kept]
}

// owesMessages reports whether a run has messages left that did not fit into the record of its end: signals
// for the next run, dead letters, or replies. It then takes no input, and is not forgotten.
func (i *instance) owesMessages() bool {
	w := i.workflow()
	return w != nil && ((w.Status.Ended() && len(w.Callers) > 0) || i.owesSignals() || i.owesLetters())
}

func (i *instance) owesSignals() bool { return i.workflow().Next.Kind == i.ref.Kind && i.carries() }

// isDue reports whether a workflow has something to do without an input.
func (i *instance) isDue() bool {
	w := i.workflow()
	if i.owesMessages() || i.needsClaim() {
		return true
	}

	mayRun := w != nil && !w.Status.Ended() && !w.Paused && !w.Queued
	return mayRun && (len(w.Begin) > 0 || w.Continues() || i.carries())
}

// sendRest records the next batch of the messages that a run owes. The record has the header, whose
// fold arms the retention after the last one.
func (p *Partition) sendRest(i *instance) {
	w := *i.workflow()
	f := runRecord{p.recordOf(i), p, i, &w}
	var end *ending
	switch {
	case i.owesLetters():
		f.buryNextPart()
	case i.owesSignals():
		g := group{p: p, i: i}
		g.addCarried()
		g.consumeCarried(f.Record)
		f.sendSignals(w.Next, g.deliveries)
	default:
		end = f.replyCallers()
	}
	if !i.runsFunction() { // the header of a later run or pass may have megabytes
		f.Workflow = &w
	}
	p.commit(f.Record)
	p.replyEnd(i, end, f.Index)
}
