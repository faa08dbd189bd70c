package repartition

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/attempts"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// waiting is a message that is not consumed.
type waiting struct {
	*msg.Message
	inboxPlace
	since msg.Time // of its arrival
}

// inboxPlace is the old place of a message.
type inboxPlace struct {
	at    msg.Partition // of its target
	inbox msg.Index     // its id there; 0: it is in the outbox of its sender
}

// addMessage collects a message, unless it stays with the inbox in which it is.
func (j *job) addMessage(m waiting) error {
	if m.Kind == msg.MessageLockRelease && j.hasReleased(m.Hold) {
		return nil
	}
	sorted, err := j.sortLockRequest(m.Message)
	if sorted != nil {
		m.Message = new(*m.Message)
		m.Keys, m.Target = sorted, sorted[0].Ref
		j.restarted[m.Hold], j.left[m.inboxPlace] = sorted, true
	}
	if sorted != nil || m.inbox == 0 {
		j.messages = append(j.messages, m)
	}
	return err
}

// sortLockRequest returns the keys of a request for locks if they now have another order, in which it could deadlock
// with later ones, or if it follows a release of its run. The request then begins again. Its run has not used any of
// the locks yet. Events keep their order, because they step back by themselves.
func (j *job) sortLockRequest(m *msg.Message) ([]msg.LockKey, error) {
	if m.Kind != msg.MessageLockRequest {
		return nil, nil
	}
	for _, key := range m.Keys {
		if err := j.kinds.checkLock(m.Hold, key.Ref); err != nil {
			return nil, err
		}
	}
	sorted := j.kinds.after.Sort(slices.Clone(m.Keys))
	if slices.Equal(sorted, m.Keys) && !j.hasReleased(m.Hold) {
		return nil, nil
	}
	w := j.old[j.kinds.before.Place(m.Hold.Workflow, "")].Header(m.Hold.Workflow)
	if w == nil || w.Run != m.Hold.Run || w.Status.Ended() { // after its end, a release follows in the old order
		return nil, nil
	}
	return sorted, nil
}

// noteAwaited notes the invocations that a message or a run completes.
func (j *job) noteAwaited() {
	note := func(m *msg.Message) {
		if m.ReplyTo.IsZero() {
			j.notes.setAwaited(m.Invocation, m.Target) // if it is a submission
		} else {
			j.notes.setAwaited(m.ReplyTo.Invocation, m.Sender)
		}
	}
	for at, x := range j.instances("tracing") {
		if w := x.Workflow(); w != nil {
			for _, caller := range w.Callers {
				j.notes.setAwaited(caller.Invocation, x.Ref())
			}
		}
		for _, id := range x.Requests() {
			j.notes.setAwaited(id, x.Ref())
		}
		for _, m := range j.inboxOf(at, x) {
			note(m.Message)
		}
	}
	for _, m := range j.messages {
		note(m.Message)
	}
}

// inboxOf returns the messages that stay with an instance.
func (j *job) inboxOf(at msg.Partition, x engine.Instance) (list []waiting) {
	for id, m := range x.Inbox {
		if place := (inboxPlace{at, id}); !j.left[place] {
			list = append(list, waiting{m, place, x.Since(id)})
		}
	}
	return list
}

// placeInbox accepts the messages of an adopted instance again. W is its header, or nil.
func (j *job) placeInbox(inbox []waiting, w *msg.Workflow, to msg.Partition) {
	var run msg.Index
	if w != nil && w.Due > 0 {
		run = w.Run
	}
	for _, m := range inbox {
		j.redirect(&m.ReplyTo)
		if j.accept(m, to); m.inbox <= run && m.NotBefore > 0 {
			w.Run = j.next[to].Index() // a younger start would replace the run at once; the run has no step with its number
		}
	}
}

// placeMessages accepts each collected message into the inbox of its target, where it precedes all later
// ones. A message that never waits in an inbox is sent by its new partition to itself.
func (j *job) placeMessages() {
	var accepted []waiting
	for _, m := range j.messages {
		j.redirect(&m.ReplyTo)
		switch {
		case m.Kind == msg.MessageReply && !m.ReplyTo.Workflow():
			j.send(m.Message, m.ReplyTo.Origin)
		case m.Kind == msg.MessageLockRelease, m.Kind == msg.MessageEventCommit, m.Kind == msg.MessageEventAbort, m.Kind == msg.MessagePermit,
			m.Kind == msg.MessageVerdict, m.Kind == msg.MessageVerdictAck:
			j.send(m.Message, j.place(m.Target))
		default:
			accepted = append(accepted, m)
		}
	}
	slices.SortStableFunc(accepted, func(a, b waiting) int { return a.Target.Compare(b.Target) }) // each target is loaded once
	for n, m := range accepted {
		to := j.place(m.Target)
		if j.accept(m, to); n+1 < len(accepted) && accepted[n+1].Target != m.Target {
			j.spill(to)
		}
	}
}

func (j *job) send(m *msg.Message, to msg.Partition) {
	r := &msg.Record{}
	j.next[to].Tables().Channels.Send(r, m, to)
	j.apply(to, r)
}

// accept puts a message into an inbox. The message keeps its old id, which no channel gives again.
func (j *job) accept(m waiting, to msg.Partition) {
	r := &msg.Record{Time: m.since, Accepted: m.Message}
	if j.apply(to, r); m.ID.Number > 0 {
		j.copyAttempts(m.at, attempts.OfMessage(m.ID), to, attempts.OfMessage(m.ID))
	} else {
		j.copyAttempts(m.at, attempts.OfAccepted(m.at, m.inbox), to, attempts.OfAccepted(to, r.Index))
	}
}

// redirect changes an address to the new partition of its workflow or pending answer. If there
// is neither, any partition can drop the reply.
func (j *job) redirect(to *msg.ReplyTo) {
	if to.Workflow() {
		to.Origin = j.place(to.Target)
	} else if !to.IsZero() {
		to.Origin = j.notes.origin(to.Invocation)
	}
}
