package repartition

import (
	"fmt"
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestMoveOfRowsTakesAnyNumberOfDeadLetters(t *testing.T) {
	const count = 1100
	r := newRig(t, 1, 4)
	old := r.fold(r.log, nil)
	for n := range count {
		ref := note(fmt.Sprint(n))
		old[r.place(ref)].Tables().DeadLetters.Put(msg.DeadLetter{ID: msg.NewInvocationID(0, 1, uint64(n+1)), Message: msg.Message{Kind: msg.MessageSend, Target: ref}})
	}
	one, three := new(rows.Memory), new(rows.Memory)
	r.must(r.moveRows(old, 1, one))
	merged := r.openRows(one, 1, engine.Config{})
	letters := merged[0].Tables().DeadLetters
	if ids, _ := letters.To(note("7")); letters.Len() != count || letters.Bytes != 0 || len(ids) != 1 {
		t.Errorf("got %d letters with %d bytes in memory, and %d to one key, want %d, 0 and 1", letters.Len(), letters.Bytes, len(ids), count)
	}
	r.must(r.moveRows(merged, 3, three))
	total := 0
	for _, p := range r.openRows(three, 3, engine.Config{}) {
		total += p.Tables().DeadLetters.Len()
	}
	if total != count {
		t.Errorf("got %d letters after the second move, want %d", total, count)
	}
}
