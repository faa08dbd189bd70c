package watch

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

type namedWaiter string

func (namedWaiter) Answer(msg.Reply) {}

func TestFullTableOfStartsRefusesOnlyFurtherOnes(t *testing.T) {
	many := make([]msg.Starter, startsMax)
	for n := range many {
		many[n] = msg.Starter(n + 1)
	}
	var table Starts
	first, second := namedWaiter("first"), namedWaiter("second")
	if err := table.Add(first, many); err != nil {
		t.Fatal(err)
	}

	if err := table.Add(second, []msg.Starter{1}); err == nil || err.Code != msg.CodeResourceExhausted {
		t.Errorf("one more start: got %v, want resource_exhausted", err)
	}
	if err := table.Add(first, many); err != nil {
		t.Errorf("the same waiter again: got %v, want no error", err)
	}

	if got := table.Take(1); len(got) != 1 || got[0] != first {
		t.Errorf("got the waiters %v, want the first", got)
	}
	if err := table.Add(second, []msg.Starter{1}); err != nil {
		t.Errorf("after an end: got %v, want no error", err)
	}
}
