package query

import (
	"errors"
	"sync"

	"modernc.org/libc"
	sqlite3 "modernc.org/sqlite/lib"
)

// heapLimit limits the memory of SQLite while queries run.
type heapLimit struct {
	counted bool // SQLite counts its memory

	mutex      sync.Mutex
	tls        *libc.TLS
	queries    int
	hard, soft int64 // the limits before the first of them
}

// heap is made when the program starts, because SQLite counts memory only if this is set before
// its first use.
var heap = newHeapLimit()

func newHeapLimit() *heapLimit {
	tls, on := libc.NewTLS(), libc.NewVaList(int32(1))
	defer libc.Xfree(tls, on)
	return &heapLimit{tls: tls, counted: sqlite3.Xsqlite3_config(tls, sqlite3.SQLITE_CONFIG_MEMSTATUS, on) == sqlite3.SQLITE_OK}
}

// limit lets SQLite allocate only some more bytes, until all callers have called release.
func (h *heapLimit) limit(bytes int64) (release func(), err error) {
	if !h.counted {
		return nil, errors.New("cannot limit the memory of SQLite: open other databases in main, not while packages are initialised")
	}
	h.mutex.Lock()
	defer h.mutex.Unlock()
	if h.queries++; h.queries == 1 {
		h.soft = sqlite3.Xsqlite3_soft_heap_limit64(h.tls, -1)
		h.hard = sqlite3.Xsqlite3_hard_heap_limit64(h.tls, sqlite3.Xsqlite3_memory_used(h.tls)+bytes)
	}
	return h.release, nil
}

func (h *heapLimit) release() {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	if h.queries--; h.queries == 0 {
		sqlite3.Xsqlite3_hard_heap_limit64(h.tls, h.hard)
		sqlite3.Xsqlite3_soft_heap_limit64(h.tls, h.soft)
	}
}
