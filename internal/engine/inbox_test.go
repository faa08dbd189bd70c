package engine

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func delayed(bytes int) *msg.Message {
	return &msg.Message{Target: ref("a"), NotBefore: 1, Payload: msg.Payload{Body: make([]byte, bytes)}}
}

func TestInboxesCountEachMessageOnce(t *testing.T) {
	var b inboxes
	i := &instance{ref: ref("a")}
	small, large := delayed(10), delayed(8000)
	b.add(i, 1, startTime, small)
	b.add(i, 2, startTime, large)
	if want := small.Size() + large.Size(); b.bytes != want {
		t.Errorf("got %d bytes, want %d", b.bytes, want)
	}

	for range 2 {
		b.remove(i, 1)
		b.remove(i, 2)
	}
	if b.bytes != 0 || i.owned.inbox.Len() != 0 {
		t.Errorf("got %d bytes and %d messages after all are removed, want none", b.bytes, i.owned.inbox.Len())
	}
}
