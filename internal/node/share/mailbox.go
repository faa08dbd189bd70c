package share

import (
	"sync"
	"sync/atomic"

	"github.com/holdfast-io/holdfast/internal/base/fifo"
)

// Mailbox is a queue from many goroutines to one. It has no bound of its own:
// admission bounds the requests in progress. Make it with NewMailbox.
type Mailbox[T any] struct {
	Signal // set when an item is put into an empty mailbox

	mu     sync.Mutex
	full   [][]T // the blocks before items
	items  []T
	length atomic.Int64 // of all blocks; readable without the lock
	spare  []T          // the memory of items that were taken; only Take uses it
}

// blockItems bounds one allocation, and the memory that stays after a burst, at one or two MiB. A single list would need
// ever larger blocks, which fit into no gap of the heap.
const blockItems = 4096

// NewMailbox returns an empty mailbox.
func NewMailbox[T any]() *Mailbox[T] { return &Mailbox[T]{Signal: NewSignal()} }

// Put adds a copy of an item. It is safe for concurrent use and does not wait for Take.
func (m *Mailbox[T]) Put(item *T) { m.Fill(func(place *T) { *place = *item }) }

// Fill is Put without a copy: a function sets a zero item in its place, while the mailbox is locked.
func (m *Mailbox[T]) Fill(set func(*T)) {
	if first := m.add(set); first {
		m.Set()
	}
}

// add adds an item, and reports whether the mailbox was empty.
func (m *Mailbox[T]) add(set func(*T)) (first bool) {
	m.mu.Lock()
	if len(m.items) == blockItems {
		m.full, m.items = append(m.full, m.items), make([]T, 0, blockItems)
	}
	set(fifo.Extend(&m.items))
	first = m.length.Add(1) == 1
	m.mu.Unlock()
	return first
}

// Take removes all items and calls a function with each, in order. Calls of Take
// must not overlap, and the function must not keep its pointer. Take reports whether there was an item.
func (m *Mailbox[T]) Take(take func(*T)) bool {
	if m.length.Load() == 0 {
		return false
	}
	m.mu.Lock()
	full, items := m.full, m.items
	m.full, m.items = nil, m.spare
	m.length.Store(0)
	m.mu.Unlock()

	for n, block := range full {
		full[n] = nil // the receiver may be making a copy of each item
		for i := range block {
			take(&block[i])
		}
	}
	for i := range items {
		take(&items[i])
	}
	clear(items)
	m.spare = items[:0]
	return true
}
