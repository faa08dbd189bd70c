package engine

import (
	"bytes"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file records the workflow that has started a run, which alone has the powers of its parent. Any other
// one has only joined the run. See docs/design/restarts.md#recorded-facts.

// objectKind is the hidden kind that queues the invocations of a service, and passes their messages on.
const objectKind = `\service-object`

// starters is the part of a partition that tells parents from other senders.
type starters struct{ p *Partition }

// isWorkflow reports whether a kind is a workflow, which may have no code.
func (s starters) isWorkflow(name string) bool {
	if k := s.p.kinds[name]; k != nil {
		return k.isWorkflow()
	}
	rule, _ := s.p.rules.Get(name)
	return rule.Form == msg.FormWorkflow
}

// senderOf returns the instance from which a start or a cancellation has come at first. It reports false if an
// object has not named it.
func senderOf(m *msg.Message) (sender msg.Ref, known bool) {
	if m.Sender.Kind != objectKind {
		return m.Sender, true
	}
	call := m.Marks.Call()
	return call.Parent, call.HasParent
}

// of returns the starter of the run that a message begins.
func (s starters) of(m *msg.Message) msg.Starter {
	sender, known := senderOf(m)
	switch {
	case !known:
		return msg.StarterUnrecorded
	case sender.Kind == "" && m.Invocation.IsRemoteStart():
		return starterOfStart(m.Invocation)
	case sender.Kind == "" || !s.isWorkflow(sender.Kind):
		return msg.StarterOutside
	}
	return msg.StarterOf(sender)
}

// parentOf returns the workflow that sends a cancellation because it takes the run for its child. It returns zero if an
// operator, a schedule or the handler of a service has asked for the cancellation, or a start has brought it along.
func parentOf(m *msg.Message) msg.Ref {
	sender, _ := senderOf(m)
	kind := msg.Kind{Name: sender.Kind}
	asked := m.Sender.Kind != objectKind && len(m.Payload.Body) == 0 && m.Marks.Call().Reason != ""
	if asked || kind.Hidden() || sender == m.Target {
		return msg.Ref{}
	}
	return sender
}

// isFromJoiner reports whether a cancellation comes from a workflow that has not started the run.
func isFromJoiner(m *msg.Message, w *msg.Workflow) bool {
	parent := parentOf(m)
	switch {
	case parent.Kind == "":
		return false
	case w.Starter == msg.StarterUnrecorded:
		return seemsFromJoiner(m, w)
	}
	return w.Starter != msg.StarterOf(parent)
}

// isCancelledWait reports whether a caller is the wait that a workflow's cancellation concerns. After a tail
// call, the cancellation names it.
func isCancelledWait(m *msg.Message, to msg.ReplyTo) bool {
	if len(m.Payload.Body) == 0 {
		return to.Target == parentOf(m)
	}
	address := addressFingerprint(to)
	return bytes.Equal(m.Payload.Body, address[:])
}

// stillWaits reports whether a cancellation leaves the wait of a workflow that has only joined the run. One that follows
// a tail call never does, because no second one would be passed on to end the wait.
func stillWaits(m *msg.Message) bool {
	return len(m.Payload.Body) == 0 && m.Marks.Call().StillWaits
}

// releaseJoiner ends the waits of the workflow that has sent a cancellation. The run continues.
func (s starters) releaseJoiner(in *input, w *msg.Workflow) {
	p := s.p
	i := in.target
	m := in.message
	r := p.recordOf(i)
	next := *w
	p.consumeInput(r, in, &msg.Outcome{})

	next.Callers = nil
	for _, to := range w.Callers {
		if isCancelledWait(m, to) || s.isSparedWait(in, to) {
			replier{p, msg.ImpactNone}.send(r, i.ref, &to, &msg.Answer{Err: leftError(i.ref)}, m.Traceparent)
		} else {
			next.Callers = append(next.Callers, to)
		}
	}

	if !slices.Equal(next.Callers, w.Callers) {
		r.Workflow = &next
	}
	if !isEmpty(r) {
		p.commit(r)
	}
}

// releaseFromParked lets a workflow leave a parked run that it has joined. Its cancellation would otherwise wait
// in the queue, and the workflow with it, until an operator has mended a run that it does not own.
func (s starters) releaseFromParked(cancel *input) {
	i, m := cancel.target, cancel.message
	w := i.workflow()
	isOpen := w != nil && !w.Status.Ended() && !w.HandedOver()
	if !isOpen || i.kind == nil || i.live.parked == nil || !isFromJoiner(m, w) || stillWaits(m) {
		return
	}

	// The start may be in the queue, too. One that would replace the run needs the cancellation behind it.
	var starts []*input
	for n := range i.placeInQueue(cancel) {
		if in := *i.live.queue.At(n); in.mode() == msg.ModeWorkflow && in.message.Sender == m.Sender {
			starts = append(starts, in)
		}
	}
	if slices.ContainsFunc(starts, func(in *input) bool { return in.message.OnConflict == msg.ConflictReplace }) {
		return
	}
	for _, in := range append(starts, cancel) {
		s.p.queues.withdraw(in)
		s.p.processWithoutTurn(in)
	}
}

// releaseQueued is releaseFromParked for the cancellations that have come before a run was parked.
func (s starters) releaseQueued(i *instance) {
	var cancels []*input
	for n := range i.live.queue.Len() {
		if in := *i.live.queue.At(n); in.message.Kind == msg.MessageCancel {
			cancels = append(cancels, in)
		}
	}
	for _, in := range cancels {
		if in.queued {
			s.releaseFromParked(in)
		}
	}
}

// leftError returns the error of a workflow that no longer waits for a run that it has joined.
func leftError(run msg.Ref) *msg.Error {
	return msg.Errorf(msg.CodeCancelled, "the wait for %s was cancelled; that run continues", run)
}

// likeness is the result of comparing the input of a run with that of a start.
type likeness uint8

const (
	inputUnknown likeness = iota // one of them is not kept
	inputSame
	inputOther
)

// isUnrelatedTo reports whether an instance, which may be nil, has a run that a parent's start has not begun. The
// starter alone does not tell, because the parent's id may have had another run long ago.
func (i *instance) isUnrelatedTo(child *msg.ErasureChild) bool {
	if i == nil || i.workflow() == nil || i.workflow().Tombstone {
		return false
	}
	starter := i.workflow().Starter
	if starter == msg.StarterUnrecorded || child.Starter == msg.StarterUnrecorded {
		return !i.seemsStartedBy(child)
	}
	return starter != child.Starter || i.compareInput(child) == inputOther
}
