//go:build linux || darwin || windows

package object

import (
	"sync/atomic"

	"github.com/holdfast-io/holdfast/replica/raft"
)

// call connects a waiting goroutine with the node. Both may act at the same moment: the node to propose
// the command, and the caller to leave. The first one decides whether the command may have run.
type call[T any] struct {
	flags  atomic.Uint32
	ended  chan struct{}
	result T
	err    error
}

// The flags of a call.
const (
	callProposed = 1 << iota
	callAbandoned
)

func newCall[T any]() *call[T] { return &call[T]{ended: make(chan struct{})} }

// permit reports whether the node may propose the call's command, because the caller still waits.
func (c *call[T]) permit() bool {
	return c.flags.CompareAndSwap(0, callProposed) || c.flags.Load() == callProposed
}

// abandon marks that the caller has left, and reports whether nothing was proposed or ever will be.
func (c *call[T]) abandon() bool { return c.flags.Or(callAbandoned)&callProposed == 0 }

func (c *call[T]) isAbandoned() bool { return c.flags.Load()&callAbandoned != 0 }

func (c *call[T]) isProposed() bool { return c.flags.Load()&callProposed != 0 }

// end passes the result to the caller, if it still waits.
func (c *call[T]) end(result T, err error) {
	c.result, c.err = result, err
	close(c.ended)
}

// commandCall is a call of Do.
type commandCall[C, R any] struct {
	*call[R]
	command *[]byte // encoded, until takeEntry
	bytes   int     // that it has taken from the window
	client  client
}

const (
	// windowBytes bounds the pending commands of a node. It is the most that the log accepts in one batch, so
	// more would only be refused and repeated.
	windowBytes = raft.EntryBytesMax
	// slotBytes is the least that a command takes from the window, which so also bounds their number.
	slotBytes = windowBytes / pendingMax
)

// window makes callers wait, in the order of their arrival, until their commands fit.
type window struct {
	turn  chan struct{} // one caller at a time takes slots, or two large commands could each hold half of them
	slots chan struct{}
}

func newWindow() *window {
	return &window{turn: make(chan struct{}, 1), slots: make(chan struct{}, pendingMax)}
}

func slotsOf(bytes int) int { return (bytes + slotBytes - 1) / slotBytes }

// take waits for room, and reports false if one of the channels is closed first.
func (w *window) take(bytes int, cancelled, stopped <-chan struct{}) bool {
	if !enter(w.turn, cancelled, stopped) {
		return false
	}
	defer func() { <-w.turn }()

	for taken := range slotsOf(bytes) {
		if !enter(w.slots, cancelled, stopped) {
			w.free(taken * slotBytes)
			return false
		}
	}
	return true
}

func (w *window) free(bytes int) {
	for range slotsOf(bytes) {
		<-w.slots
	}
}

// enter adds to a semaphore, unless one of the channels is closed first.
func enter(semaphore chan<- struct{}, cancelled, stopped <-chan struct{}) bool {
	// The usual case does without the locks of the channels that all callers share.
	select {
	case semaphore <- struct{}{}:
		return true
	default:
	}

	select {
	case semaphore <- struct{}{}:
		return true
	case <-cancelled:
	case <-stopped:
	}
	return false
}
