package engine

import (
	"github.com/holdfast-io/holdfast/internal/base/fifo"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// inboxes adds accepted messages to the inboxes of their targets and removes them again.
//
// Invariant: bytes is the size of all accepted messages.
type inboxes struct {
	bytes  int                   // of all accepted messages
	asleep fifo.Queue[*instance] // instances whose inboxes are not queued yet after a start
}

// accepted is a message in an inbox.
type accepted struct {
	id      msg.Index // of the record that accepted it
	since   msg.Time  // of that record; 0: an earlier release has stored the message without it
	message *msg.Message
	input   *input       // nil: the message is delayed, or the inbox is not queued yet
	size    int          // of the message
	timer   *timer       // of a delayed message, until it is queued
	retries *msg.Retries // of the activity whose outcome it is; volatile, and only shown
}

// add puts a message into the inbox of an instance.
func (b *inboxes) add(i *instance, id msg.Index, since msg.Time, m *msg.Message) {
	a := &accepted{id: id, since: since, message: m, size: m.Size()}
	i.ensureOwned().inbox.Put(id, a)
	b.bytes += a.size
	if isDelayedStart(m) {
		i.owned.starts++
	}
}

// remove removes a consumed message from the inbox of an instance.
func (b *inboxes) remove(i *instance, id msg.Index) {
	a := i.owned.inbox.Remove(id)
	if a == nil {
		return
	}
	if isDelayedStart(a.message) {
		i.owned.starts--
	}
	if b.bytes -= a.size; i.owned.inbox.Len() == 0 {
		i.owned.dated = 0
	}
}
