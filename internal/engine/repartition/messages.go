package repartition

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/attempts"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// waiting is a message that is not consumed.
type waiting struct {
	*msg.Message
	at    msg.Partition // old partition of its target
	inbox msg.Index     // its id there; 0: it is in the outbox of its sender
	after *msg.Workflow // the header of its target, if that is of a delayed start and younger than the message
}

// addMessage collects a message, and notes the invocation that it completes.
func (j *job) addMessage(m waiting) {
	j.messages = append(j.messages, m)
	if m.ReplyTo.IsZero() {
		j.awaited[m.Invocation] = m.Target // if it is a submission
	} else {
		j.awaited[m.ReplyTo.Invocation] = m.Sender
	}
}

// sortLockRequests lets a request for locks begin again if its keys now have another order, in
// which it could deadlock with later ones. Its run has not used any of the locks yet. Events keep
// their order, because they step back by themselves.
func (j *job) sortLockRequests() error {
	for _, m := range j.messages {
		if m.Kind != msg.MessageLockRequest {
			continue
		}
		for _, key := range m.Keys {
			if err := j.kinds.checkLock(m.Hold, key.Ref); err != nil {
				return err
			}
		}
		sorted := j.kinds.after.Sort(slices.Clone(m.Keys))
		if w := j.running[m.Hold]; w != nil && !slices.Equal(sorted, m.Keys) { // after its end, a release follows in the old order
			m.Keys, m.Target, w.Locks = sorted, sorted[0].Ref, sorted
			j.restarted[m.Hold] = true
		}
	}
	return nil
}

// placeMessages accepts each message into the inbox of its target, where it precedes all later
// ones. A message that never waits in an inbox is sent by its new partition to itself.
func (j *job) placeMessages() error {
	for _, m := range j.messages {
		j.redirect(&m.ReplyTo)
		switch {
		case m.Kind == msg.MessageReply && !m.ReplyTo.Workflow():
			j.send(m.Message, m.ReplyTo.Origin)
		case m.Kind == msg.MessageLockRelease, m.Kind == msg.MessageEventCommit, m.Kind == msg.MessageEventAbort, m.Kind == msg.MessagePermit:
			j.send(m.Message, j.place(m.Target))
		default:
			j.accept(m, j.place(m.Target))
		}
	}
	return nil
}

func (j *job) send(m *msg.Message, to msg.Partition) {
	r := &msg.Record{}
	j.next[to].Tables().Channels.Send(r, m, to)
	j.apply(to, r)
}

// accept puts a message into an inbox. The message keeps its old id, which no channel gives again.
func (j *job) accept(m waiting, to msg.Partition) {
	r := &msg.Record{Accepted: m.Message}
	if j.apply(to, r); m.ID.Number > 0 {
		j.copyAttempts(m.at, attempts.OfMessage(m.ID), to, attempts.OfMessage(m.ID))
	} else {
		j.copyAttempts(m.at, attempts.OfAccepted(m.at, m.inbox), to, attempts.OfAccepted(to, r.Index))
	}
	if m.after != nil && m.NotBefore > 0 { // a younger start would replace the run at once; the run has no step with its number
		m.after.Run = r.Index
	}
}

// redirect changes an address to the new partition of its workflow or pending answer. If there
// is neither, any partition can drop the reply.
func (j *job) redirect(to *msg.ReplyTo) {
	if to.Workflow() {
		to.Origin = j.place(to.Target)
	} else {
		to.Origin = j.origins[to.Invocation]
	}
}
