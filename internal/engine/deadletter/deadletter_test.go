package deadletter

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/limits"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestSavedLettersLoadEqual(t *testing.T) {
	l := limits.Limits{}.WithDefaults()
	table, loaded := New(&l), New(&l)
	for id := range byte(9) {
		table.Put(msg.DeadLetter{ID: msg.InvocationID{id}, Reason: "r"})
	}
	for key, done := "", false; !done; {
		var b []byte
		b, key, done = table.Save(nil, 1, key, 40)
		for d := msg.NewDecoder("letters", b); d.Next(); {
			loaded.Put(d.DeadLetter())
		}
	}
	if loaded.Len() != 9 || loaded.Bytes != table.Bytes {
		t.Errorf("got %d letters with %d bytes, want 9 with %d", loaded.Len(), loaded.Bytes, table.Bytes)
	}
}

func TestLetterOfAnEarlierReleaseSaysHowManyItHasDisplaced(t *testing.T) {
	d := &msg.DeadLetter{Reason: "r", Message: msg.Message{Headers: []msg.Header{{Name: counter, Value: "2"}}}}
	if got := Reason(d); got != "(older dead letters deleted for this one: 2) r" || len(MessageOf(d).Headers) > 0 {
		t.Errorf("got the reason %q and the headers %v, want the count only in the reason", got, MessageOf(d).Headers)
	}
}
