// Package rows is the port between partitions and the store of their log group: sorted rows, of which memory is a cache
// (docs/design/rows.md#memory-is-a-cache-of-rows). Package lsm implements it with Pebble, and package flat for the simulator.
//
// Invariants:
//
//  1. A read that fails returns an error. It never looks like an absent row.
//  2. A write is atomic. Reads that begin after it has returned see it.
//  3. After a crash, the rows are those of the last publication.
//  4. The keys of instances are in the order of msg.Ref.Compare.
//
// A store does not interpret keys or values. For partitions, the package also makes the keys, and reads the rows of
// instances. Those readers need no partition, so any goroutine may call them.
package rows

import (
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Reader reads rows. It is safe for concurrent use, and may wait for storage.
type Reader interface {
	// Get returns the value of a row, which the caller may keep. It may be empty.
	Get(key string) (value []byte, found bool, err error)
	// Scan yields the rows from one key up to another, which is left out, in the order of their bytes.
	// Key and value are valid during the call. Yield may use the Reader, and may panic.
	Scan(from, before string, yield func(key, value []byte) bool) error
	// ScanBack yields the same rows as Scan, the last one first.
	ScanBack(from, before string, yield func(key, value []byte) bool) error
}

// Source reads the newest rows.
type Source interface {
	Reader
	// Snapshot returns the present rows, which later writes do not change. It does not wait for storage.
	// The snapshot ends when it is garbage, because an abandoned handler may read it at any time.
	Snapshot() Reader
	// ReadOnce calls a function that reads rows which will soon be deleted or replaced, and returns their number and size.
	// Those rows do not make a cache grow.
	ReadOnce(read func() (rows, bytes int))
}

// Change changes one row, or deletes a range of them.
type Change struct {
	Key    string
	Value  []byte // nil deletes the row
	Before string // not empty: the rows from Key up to this one are deleted
	// History says that the row will hardly be read or replaced. Only data of format 7 has such rows.
	History bool
}

// Store has the rows of a log group. One goroutine at a time calls Write and Publish.
type Store interface {
	Source
	// Write applies changes in their order. It may keep the values. It waits while the store has too much to
	// write, until Close. After an error the store is of no use.
	Write(changes []Change) error
	// Publish makes all rows durable, and publishes a manifest with them and the checkpoints. After an
	// error the store goes on, and a later call may succeed.
	Publish(checkpoints []host.Checkpoint) error
	// Close drops what is not published. Calls that wait, and all later ones, return an error.
	Close() error
}

// Open opens the rows of a manifest, which may be zero. Epoch is that of the caller, who has acquired the
// log. With epoch 0, the store only reads.
type Open func(files host.Files, m host.Manifest, epoch msg.Epoch) (Store, error)

// Budget divides the memory for rows among the partitions of a node. It is safe for concurrent use.
type Budget interface {
	// Use adds to the bytes in use. It returns the bytes that one partition may keep, or math.MaxInt while
	// the node has room. It is fast for 0.
	Use(bytes int) (keep int)
}

// Keep is a Budget that lets each partition keep a number of bytes.
type Keep int

// Use implements Budget.
func (k Keep) Use(int) int { return int(k) }

// Failure is the panic of a read that cannot return its error: one within a step, or by a handler.
type Failure struct{ Err error }

// Error returns the text of the error.
func (f Failure) Error() string { return f.Err.Error() }

// Unwrap returns the error.
func (f Failure) Unwrap() error { return f.Err }

// Must panics with a Failure unless err is nil.
func Must(err error) {
	if err != nil {
		panic(Failure{err})
	}
}

// Catch ends a panic with a Failure and stores it. The caller defers it.
func Catch(err *error) {
	switch r := recover().(type) {
	case nil:
	case Failure:
		*err = r
	default:
		panic(r)
	}
}

// End returns the first key after all that begin with a prefix, which must have a byte other than 0xff.
func End(prefix string) string {
	last := len(prefix) - 1
	for prefix[last] == 0xff {
		last--
	}
	return prefix[:last] + string([]byte{prefix[last] + 1})
}
