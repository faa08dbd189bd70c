package engine

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/archive"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: the invariants of inboxes, without a partition. Method: a store that counts the bytes in
// memory and the archived bodies.

// holdStore is a store whose limit is always exceeded, or never.
type holdStore struct {
	archive.Memory
	full bool
	held int
}

func (s *holdStore) AddRunBytes(bytes int) bool {
	s.held += bytes
	return s.full
}

func newInboxes(full bool) (*inboxes, *holdStore) {
	store := &holdStore{full: full}
	return &inboxes{archive: archive.New(store)}, store
}

func delayed(bytes int) *msg.Message {
	return &msg.Message{Target: ref("a"), NotBefore: 1, Payload: msg.Payload{Body: make([]byte, bytes)}}
}

func TestInboxesCountEachMessageOnce(t *testing.T) {
	for _, full := range []bool{false, true} {
		b, store := newInboxes(full)
		i := &instance{ref: ref("a")}
		small, large := delayed(10), delayed(2*bodyBytesMin)
		b.add(i, 1, startTime, small)
		b.add(i, 2, startTime, large)
		if want := small.Size() + large.Size(); b.bytes != want {
			t.Errorf("full %v: got %d bytes, want %d", full, b.bytes, want)
		}
		for range 2 {
			b.remove(i, 1, false)
			b.remove(i, 2, false)
		}
		if b.bytes != 0 || store.held != 0 || store.Len() != 0 || i.owned.inbox.Len() != 0 {
			t.Errorf("full %v: got %d bytes, %d held, %d archived bodies and %d messages after all are removed, want none",
				full, b.bytes, store.held, store.Len(), i.owned.inbox.Len())
		}
	}
}

func TestBodyOfADelayedMessageIsInMemoryOrInTheArchive(t *testing.T) {
	b, store := newInboxes(true)
	i, m := &instance{ref: ref("a")}, delayed(bodyBytesMin)
	b.add(i, 1, startTime, m)
	a := i.owned.inbox.Get(1)
	if len(a.message.Payload.Body) != 0 || store.Len() != 1 || store.held != 0 {
		t.Fatalf("got a body of %d bytes in memory, %d in the archive, %d held, want it in the archive alone",
			len(a.message.Payload.Body), store.Len(), store.held)
	}
	if len(m.Payload.Body) != bodyBytesMin {
		t.Error("the message of the log has lost its body")
	}
	if got := b.fullMessage(a); len(got.Payload.Body) != bodyBytesMin {
		t.Errorf("got a full message with %d bytes, want %d", len(got.Payload.Body), bodyBytesMin)
	}
	b.restoreBody(a)
	if len(a.message.Payload.Body) != bodyBytesMin || store.Len() != 0 || store.held == 0 {
		t.Errorf("got a body of %d bytes in memory, %d in the archive, want it in memory alone", len(a.message.Payload.Body), store.Len())
	}
}

func TestBodyStaysForACheckpointInProgress(t *testing.T) {
	b, store := newInboxes(true)
	i := &instance{ref: ref("a")}
	b.add(i, 1, startTime, delayed(bodyBytesMin))
	a := i.owned.inbox.Get(1)
	b.remove(i, 1, true)
	if got := b.fullMessage(a); len(got.Payload.Body) != bodyBytesMin || store.Len() != 0 || store.held != 0 {
		t.Errorf("got a body of %d bytes, %d archived, %d held, want the body alone", len(got.Payload.Body), store.Len(), store.held)
	}
}
