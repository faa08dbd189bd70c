package driver

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/share"
)

// Buffer puts a lock around a committer, so that loops can share it with each
// other and with the goroutine that writes the log. It is safe for concurrent use.
type Buffer struct {
	share.Signal // set after an append

	joint     *Joint // nil: the driver writes the frames
	mu        *sync.Mutex
	committer *partition.Committer
	writing   time.Time    // when the write in progress began; zero: there is none
	room      atomic.Int64 // of the committer after the last Append; it may have more
}

var _ partition.Buffer = (*Buffer)(nil)

// NewBuffer returns a buffer that owns the committer.
func NewBuffer(c *partition.Committer) *Buffer {
	return &Buffer{Signal: share.NewSignal(), mu: new(sync.Mutex), committer: c}
}

// notify wakes the writer after appends, if it has something new to decide.
func (b *Buffer) notify() {
	news := b.IsJoint() // ties are news, too
	if !news {
		b.With(func(c *partition.Committer) { news = c.TakeNews() })
	}
	if news {
		b.Set()
	}
}

// IsJoint reports whether a Joint writes the frames.
func (b *Buffer) IsJoint() bool { return b.joint != nil }

// With calls a function with the committer, under the lock.
func (b *Buffer) With(use func(*partition.Committer)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	use(b.committer)
}

// Writing returns for how long the log has been writing a frame; 0: it writes none.
func (b *Buffer) Writing() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.writing.IsZero() {
		return 0
	}
	return time.Since(b.writing)
}

// Reserve implements partition.Buffer.
func (b *Buffer) Reserve(n int) bool {
	if int64(n) <= b.room.Load() {
		return true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.committer.Reserve(n)
}

// Append implements partition.Buffer.
func (b *Buffer) Append(now msg.Time, record []byte) msg.Position {
	b.mu.Lock()
	position := b.committer.Append(now, record)
	b.room.Store(int64(b.committer.Room()))
	b.mu.Unlock()
	return position
}

// Want implements partition.Buffer.
func (b *Buffer) Want(position msg.Position, n int) {
	b.mu.Lock()
	b.committer.Want(position, n)
	b.mu.Unlock()
}

// Frame implements partition.Buffer.
func (b *Buffer) Frame() msg.FrameNumber {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.committer.Frame()
}
