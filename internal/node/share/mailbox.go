package share

import (
	"sync"
	"sync/atomic"
)

// Mailbox is a queue from many goroutines to one. It has no bound of its own:
// admission bounds the requests in progress. Make it with NewMailbox.
type Mailbox[T any] struct {
	Signal // set when an item is put into an empty mailbox

	mu     sync.Mutex
	items  []T
	filled atomic.Bool // items is not empty; readable without the lock
	spare  []T         // the memory of items that were taken
}

// NewMailbox returns an empty mailbox.
func NewMailbox[T any]() *Mailbox[T] { return &Mailbox[T]{Signal: NewSignal()} }

// Put adds an item. It is safe for concurrent use and does not wait for Take.
func (m *Mailbox[T]) Put(item T) {
	if first := m.add(item); first {
		m.Set()
	}
}

// add adds an item, and reports whether the mailbox was empty.
func (m *Mailbox[T]) add(item T) (first bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if first = len(m.items) == 0; first {
		m.filled.Store(true)
	}
	m.items = append(m.items, item)
	return first
}

// Take removes all items and calls a function with each, in order. Calls of Take
// must not overlap. It reports whether there was an item.
func (m *Mailbox[T]) Take(take func(T)) bool {
	m.mu.Lock()
	items := m.items
	if len(items) == 0 {
		m.mu.Unlock()
		return false
	}
	m.items, m.spare = m.spare[:0], nil
	m.filled.Store(false)
	m.mu.Unlock()
	for i := range items {
		take(items[i])
	}
	clear(items)
	m.mu.Lock()
	m.spare = items[:0]
	m.mu.Unlock()
	return true
}
