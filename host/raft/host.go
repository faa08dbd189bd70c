package raft

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"sync"
	"sync/atomic"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Host is the storage of a replica while it leads. Afterwards its methods return host.ErrFenced. If
// that interrupts Append, the next leader may or may not have the frame.
type Host struct {
	replica *Replica
	view    *view
	data    embedded.Copy
	context context.Context // ends with the view, or with Close
	end     context.CancelCauseFunc
	closing sync.Once

	changing sync.RWMutex // see inTerm

	epoch     atomic.Uint64 // newest that this Host has acquired
	begun     atomic.Uint64 // number of appends
	committed atomic.Uint64 // value of begun for the last committed append
}

var _ host.Host = (*Host)(nil)

// Lead waits until this replica leads, and returns its Host. The error is host.ErrInUse if the
// last Host is not closed.
func (r *Replica) Lead(ctx context.Context) (*Host, error) {
	if r.hosting.Swap(true) {
		return nil, fmt.Errorf("lead: %w: close the last host first", host.ErrInUse)
	}
	for {
		v, err := r.await(ctx, func(v *view) bool { return v.leading })
		if err != nil {
			r.hosting.Store(false)
			return nil, err
		}
		if r.takeCopy(v.context) {
			h := &Host{replica: r, view: v}
			h.data, _ = r.copy.current()
			h.context, h.end = context.WithCancelCause(v.context)
			return h, nil
		}
	}
}

// Context returns a context that ends when the replica stops leading, or with Interrupt or Close.
func (h *Host) Context() context.Context { return h.context }

// Interrupt ends the Host's work as a loss of the leadership would: Append and Confirm stop waiting for a majority,
// and return host.ErrFenced. The caller must still close the Host.
func (h *Host) Interrupt() { h.end(errDeposed) }

// call is Replica.call until ctx or the Host ends. The term alone does not bound a wait for a commit: a follower that
// copies the data keeps the leader in office, but stores no entry.
func (h *Host) call(ctx context.Context, begin func(m *machine, done func(error))) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	both, cancel := context.WithCancelCause(h.context)
	defer cancel(nil)
	defer context.AfterFunc(ctx, func() { cancel(ctx.Err()) })()
	return h.replica.call(both, begin)
}

// Capabilities implements host.Host.
func (h *Host) Capabilities() host.Capabilities {
	c := h.data.Capabilities()
	c.Name, c.Format = "raft", format{c.Format, h}
	return c
}

// Identity implements host.Host.
func (h *Host) Identity() host.Identity { return h.data.Identity() }

// Log implements host.Host.
func (h *Host) Log() host.Log { return log{h.data.Log(), h} }

// Snapshots implements host.Host.
func (h *Host) Snapshots() host.Snapshots { return snapshots{h.data.Snapshots(), h} }

// LogBytes is embedded.Host.LogBytes of this replica's copy.
func (h *Host) LogBytes(from, before msg.FrameNumber) int64 { return h.data.LogBytes(from, before) }

// Marks implements host.Host. Each replica has its own.
func (h *Host) Marks() []byte { return h.data.Marks() }

// Close implements host.Host. The replica continues.
func (h *Host) Close() error {
	h.closing.Do(func() {
		h.end(fmt.Errorf("host: %w", fs.ErrClosed))
		h.changing.Lock()
		defer h.changing.Unlock()
		h.replica.copy.forgetFiles()
		clear(h.Marks())
		h.replica.releaseCopy()
		h.replica.hosting.Store(false)
	})
	return nil
}

// Now returns the current moment, for HasLedAfter.
func (h *Host) Now() (moment uint64) { return h.begun.Load() }

// HasLedAfter reports whether a committed frame proves that the replica has led after a moment. A
// reply to a request of that moment is then not stale, and needs no call of Confirm.
func (h *Host) HasLedAfter(moment uint64) bool { return h.committed.Load() > moment }

// Confirm returns nil when a majority has confirmed that the replica still leads. Concurrent calls
// share their messages. Without a majority, it returns host.ErrFenced within 40 heartbeats.
func (h *Host) Confirm() error {
	return h.replica.call(h.context, func(m *machine, done func(error)) {
		if !m.log.Read(func() { done(m.deposed(h.view)) }) {
			done(errors.New("too many reads wait for a majority"))
		}
	})
}

// log writes through the replicated log, and reads from the copy.
type log struct {
	host.Log
	host *Host
}

// Acquire implements host.Log. If ctx ends first, the new epoch may still begin.
func (l log) Acquire(ctx context.Context) (msg.Epoch, host.Frame, error) {
	h, c := l.host, l.host.replica.copy
	err := h.acquire(ctx)
	for errors.Is(err, errProposed) {
		retry.Sleep(ctx, h.replica.config.Heartbeat)
		err = h.acquire(ctx)
	}
	if err == nil {
		err = h.inTerm(func() error { c.forgetFiles(); return nil })
	}
	if err != nil {
		return 0, host.Frame{}, fmt.Errorf("acquire log: %w", err)
	}
	_, last := c.current()
	last.Payload = bytes.Clone(last.Payload)
	return msg.Epoch(h.epoch.Load()), last, nil
}

// errProposed reports that an entry whose caller has left is not committed yet.
var errProposed = errors.New("an entry is in progress")

// acquire commits the next epoch. Its entry names the last frame, so no other one may be before it.
func (h *Host) acquire(ctx context.Context) error {
	return h.call(ctx, func(m *machine, done func(error)) {
		if len(m.proposed) > 0 {
			done(errProposed)
			return
		}
		entry := trailer{Upgraded: true}.append(m.state.append([]byte{entryAcquire}))
		m.propose(h.view, entry, func(error) {
			if own := h.replica.copy.state(); !own.sameData(m.state) {
				m.must(differs(own, m.state))
			}
			h.epoch.Store(uint64(m.state.Epoch))
			done(nil)
		})
	})
}

// Frames implements host.Log.
func (l log) Frames(from msg.FrameNumber) iter.Seq2[host.Frame, error] {
	if err := l.host.replica.copy.flush(); err != nil {
		return func(yield func(host.Frame, error) bool) { yield(host.Frame{}, err) }
	}
	return l.Log.Frames(from)
}

// Append implements host.Log.
func (l log) Append(f *host.Frame) error {
	h := l.host
	c := h.data.Capabilities()
	if limit := c.FrameBytesMax; len(f.Payload) > limit {
		return fmt.Errorf("append frame %d: payload has %d bytes, want at most %d", f.Number, len(f.Payload), limit)
	}
	if h.epoch.Load() == 0 {
		return fmt.Errorf("append frame %d: %w: no epoch was acquired", f.Number, host.ErrConflict)
	}
	entry, number := encodeAppend(f, c.Format.Reader()), h.begun.Add(1)
	if err := h.replica.call(h.context, func(m *machine, done func(error)) { m.propose(h.view, entry, done) }); err != nil {
		return fmt.Errorf("append frame %d: %w", f.Number, err)
	}
	h.committed.Store(number)
	return nil
}

// Seal implements host.Log.
func (l log) Seal() error {
	if err := context.Cause(l.host.context); err != nil {
		return fmt.Errorf("seal: %w", err)
	}
	return l.host.replica.copy.seal()
}

// Confirm implements host.Log.
func (l log) Confirm(epoch msg.Epoch) error {
	if newest := msg.Epoch(l.host.epoch.Load()); epoch != newest {
		return fmt.Errorf("confirm epoch %d: %w %d", epoch, host.ErrFenced, newest)
	}
	return l.host.Confirm()
}

// Trim implements host.Log.
func (l log) Trim(before msg.FrameNumber) error {
	if err := context.Cause(l.host.context); err != nil {
		return fmt.Errorf("trim: %w", err)
	}
	return l.host.replica.copy.trim(before)
}

// snapshots stores checkpoints in the copy, from which the followers fetch them.
type snapshots struct {
	host.Snapshots
	host *Host
}

// Create implements host.Snapshots.
func (s snapshots) Create(p msg.Partition) (host.SnapshotWriter, error) {
	if err := context.Cause(s.host.context); err != nil {
		return nil, fmt.Errorf("create checkpoint of partition %d: %w", p, err)
	}
	return s.Snapshots.Create(p)
}

// Publish implements host.Snapshots.
func (s snapshots) Publish(list []host.Published) error {
	err := context.Cause(s.host.context)
	if err == nil {
		return s.host.replica.copy.publish(list)
	}
	for _, p := range list {
		if p.Writer != nil {
			p.Writer.Abort() // the copy stays open, so no start would remove the file
		}
	}
	return fmt.Errorf("publish checkpoints: %w", err)
}
