package attempt

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestAttemptKeepsItsFirstRefusalsAndTheLatest(t *testing.T) {
	const count = 4 * refusedMax
	var keys Keys
	for n := range uint64(count) {
		keys.noteRefusal(refusal{request: n, err: msg.Overloaded()})
	}

	for repeated, want := range map[uint64]bool{0: true, refusedMax - 2: true, refusedMax: false, count - 1: true} {
		if got := keys.refusalOf(func() uint64 { return repeated }) != nil; got != want {
			t.Errorf("request %d: got refused %t, want %t", repeated, got, want)
		}
	}
	if len(keys.refused) != refusedMax {
		t.Errorf("got %d refusals, want %d", len(keys.refused), refusedMax)
	}
}
