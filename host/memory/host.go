package memory

import (
	"context"
	"fmt"
	"io/fs"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Host is the open host of a Store. It is safe for concurrent use.
type Host struct {
	store  *Store
	poison error
	member *Member // nil: the host has its store alone

	// Of a member's host: what it knows of its log group.
	epoch  msg.Epoch
	owner  host.NodeID
	marks  []byte
	closed bool
}

var (
	_ host.Host      = (*Host)(nil)
	_ host.Log       = (*log)(nil)
	_ host.Snapshots = (*snapshots)(nil)
)

// Capabilities implements host.Host.
func (h *Host) Capabilities() host.Capabilities {
	return host.Capabilities{Name: "memory", Shared: h.member != nil, FrameBytesMax: h.store.frameBytesMax, Format: (*format)(h)}
}

// format is the reader of a log group. All nodes of one process know the same formats.
type format Host

// Reader implements host.Format.
func (f *format) Reader() int {
	f.store.mu.Lock()
	defer f.store.mu.Unlock()
	return f.store.reader
}

// Raise implements host.Format.
func (f *format) Raise(_ context.Context, reader int) error {
	f.store.mu.Lock()
	defer f.store.mu.Unlock()
	if err := (*Host)(f).checkOpen(); err != nil || reader <= f.store.reader {
		return err
	}
	f.store.reader = reader
	return nil
}

// Identity implements host.Host.
func (h *Host) Identity() host.Identity { return h.store.identity }

// Log implements host.Host.
func (h *Host) Log() host.Log { return (*log)(h) }

// Snapshots implements host.Host.
func (h *Host) Snapshots() host.Snapshots { return (*snapshots)(h) }

// Marks implements host.Host.
func (h *Host) Marks() []byte {
	if h.member != nil {
		return h.marks
	}
	return h.store.marks
}

// Close closes the host, so that the store can be opened again. Later calls do
// nothing.
func (h *Host) Close() error {
	h.store.mu.Lock()
	defer h.store.mu.Unlock()
	h.closed = true
	if h.store.open != h {
		return nil
	}
	clear(h.store.marks)
	h.store.open = nil
	return nil
}

// checkOpen returns an error if the host was closed or has crashed.
func (h *Host) checkOpen() error {
	if h.member == nil && h.store.open != h || h.closed {
		return fmt.Errorf("memory host: %w", fs.ErrClosed)
	}
	return nil
}

// checkOwner returns an error if another node has acquired the log group since this host
// knows it.
func (h *Host) checkOwner() error {
	if h.member != nil && (h.epoch != h.store.epoch || h.owner != h.store.owner) {
		return fmt.Errorf("%w: epoch %d of node %v", host.ErrFenced, h.store.epoch, h.store.owner)
	}
	return nil
}

// acquire makes the caller the owner of the newest epoch.
func (h *Host) acquire() error {
	if invariant.Mutated(invariant.ShareEpoch) && h.member != nil && h.member.lives() {
		h.store.epoch = h.epoch
	}
	if h.member != nil && (h.epoch != h.store.epoch || !h.member.lives()) {
		return fmt.Errorf("acquire memory log after epoch %d: %w", h.epoch, host.ErrFenced)
	}
	h.store.epoch++
	h.store.sweep(true)
	if h.epoch = h.store.epoch; h.member != nil {
		h.owner = h.member.id
		h.store.owner, h.store.marks = h.owner, nil
	}
	return nil
}
