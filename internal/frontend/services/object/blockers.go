package object

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// blockers tells a search for deadlocks for which run the key is held. The key of its line is the id of a run. It
// names none unless that run has entered and has no reply yet.
func (t *turn) blockers() *msg.Error {
	b, err := msg.DecodeBlockers(t.Message.Payload.Body)
	if err != nil {
		return t.malformed()
	}
	id, _ := b.Line.Key()
	waits := t.hasEntered(id, fieldPlaces, fieldQueue) || t.hasEntered(id, fieldBooked, fieldDelayed)
	if place, head := t.stored.head(""); waits && place != "" && head.id != id {
		b.Parties = []msg.Party{{Ref: msg.Ref{Kind: invoke.Kind, Key: head.id}, Permit: msg.PermitOfKey}}
	}
	t.outcome.Output = b.Payload()
	return nil
}

// hasEntered reports whether a map of waiters has a run that waits for its reply. The index has its key.
func (t *turn) hasEntered(id, index, field string) bool {
	key, found := t.stored.Entry(index, id)
	if !found {
		return false
	}
	value, _ := t.stored.Entry(field, string(key))
	w := t.stored.waiter(value)
	return !w.to.IsZero()
}
