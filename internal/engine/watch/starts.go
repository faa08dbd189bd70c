package watch

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// startsMax limits the starts for which requests wait in a partition. Each takes about 100 bytes.
const startsMax = 100_000

// Starts has the requests that wait until one of their starts has ended. The zero value is empty.
type Starts struct {
	count   int // of the entries in the lists of starts
	waiters map[msg.Starter][]msg.Waiter
	starts  map[msg.Waiter][]msg.Starter
}

// IsEmpty reports whether no request waits.
func (t *Starts) IsEmpty() bool { return t.count == 0 }

// Add adds a waiter with its starts, in place of those that it had. It keeps the list, and may change it.
func (t *Starts) Add(w msg.Waiter, starts []msg.Starter) *msg.Error {
	t.Remove(w)
	if t.count+len(starts) > startsMax {
		return msg.Errorf(msg.CodeResourceExhausted, "requests wait for %d starts in the partition already: try again later", t.count)
	}
	if t.starts == nil {
		t.waiters = map[msg.Starter][]msg.Waiter{}
		t.starts = map[msg.Waiter][]msg.Starter{}
	}

	// A start that is named twice must not get its waiter two replies.
	slices.Sort(starts)
	starts = slices.Compact(starts)

	for _, start := range starts {
		t.waiters[start] = append(t.waiters[start], w)
	}
	t.starts[w] = starts
	t.count += len(starts)
	return nil
}

// Remove removes a waiter, if it waits for starts.
func (t *Starts) Remove(w msg.Waiter) {
	if t.IsEmpty() {
		return
	}
	for _, start := range t.starts[w] {
		rest := slices.DeleteFunc(t.waiters[start], func(other msg.Waiter) bool { return other == w })
		if len(rest) > 0 {
			t.waiters[start] = rest
		} else {
			delete(t.waiters, start)
		}
	}
	t.count -= len(t.starts[w])
	delete(t.starts, w)
}

// Take removes and returns the waiters of a start. They then wait for none of their other starts.
func (t *Starts) Take(start msg.Starter) []msg.Waiter {
	taken := t.waiters[start]
	delete(t.waiters, start)
	for _, w := range taken {
		t.Remove(w)
	}
	return taken
}
