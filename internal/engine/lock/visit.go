package lock

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Visits reports whether a message is a request for locks or an event: it visits its keys
// one after another, and waits in the queue of each.
func Visits(m *msg.Message) bool {
	return m.Kind == msg.MessageLockRequest || m.Kind == msg.MessageEventPrepare
}

// PlaceOf returns the place of an instance among the keys of a message, or -1.
func PlaceOf(m *msg.Message, ref msg.Ref) int {
	return slices.IndexFunc(m.Keys, func(k msg.LockKey) bool { return k.Ref == ref })
}

// Request returns the message that requests the locks of keys for a run. Its reply completes
// the step to.
func Request(holder msg.Holder, keys []msg.LockKey, to msg.ReplyTo, deadline msg.Time, traceparent string) *msg.Message {
	return &msg.Message{Kind: msg.MessageLockRequest, Sender: holder.Workflow, Hold: holder, Keys: keys,
		ReplyTo: to, Deadline: deadline, Traceparent: traceparent}
}

// Release returns the message that releases the locks of a run, and withdraws its
// request for them. It visits the same keys as the request and does not overtake it.
func Release(holder msg.Holder, keys []msg.LockKey) *msg.Message {
	return &msg.Message{Kind: msg.MessageLockRelease, Sender: holder.Workflow, Hold: holder, Keys: keys}
}

// Decision returns the message that commits or aborts an event where it is prepared. An abort
// without an error means that the event steps back: the message contains the whole event,
// which begins again afterwards.
func Decision(m *msg.Message, kind msg.MessageKind, sender msg.Ref, err *msg.Error) *msg.Message {
	if kind == msg.MessageEventAbort && err == nil {
		whole := *m
		whole.Kind = kind
		return &whole
	}
	decision := &msg.Message{Kind: kind, Sender: sender, Handler: m.Handler, Keys: m.Keys, Err: err,
		Invocation: m.Invocation, ReplyTo: m.ReplyTo, Traceparent: m.Traceparent, Sent: m.Sent}
	if err != nil && !Awaited(m) { // it may become a dead letter
		decision.Sender, decision.Payload, decision.Headers = m.Sender, m.Payload, m.Headers
		decision.Marks = m.Marks
	}
	return decision
}

// Awaited reports whether the caller of an event waits for its outcome.
func Awaited(m *msg.Message) bool { return !m.ReplyTo.IsZero() && !m.Sent }

// SetLock sets two fields of a message that a run sends: Hold, the holder of the lock under
// which it is processed, if hold is true; and Chain, the runs that hold locks and wait for
// its outcome.
func SetLock(m *msg.Message, run msg.Holder, w *msg.Workflow, hold bool) {
	switch {
	case hold && len(w.Locks) > 0 && !Borrows(w):
		m.Hold = run
	case hold:
		m.Hold = w.Hold
	}
	if m.ReplyTo.IsZero() || m.Kind == msg.MessageSend && (!hold || !Borrows(w)) {
		return // the run does not wait for its outcome, and no ancestor can be revoked
	}
	switch {
	case len(w.Locks) == 0:
		m.Chain = w.Chain
	case Borrows(w):
		m.Chain = chainBelow(run, w)
	default:
		m.Chain = append(slices.Clip(w.Chain), run)
	}
}
