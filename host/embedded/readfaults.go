package embedded

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/retry"
)

// This file remembers the files that cannot be read, and repeats their failed reads (docs/design/replicas.md#failed-reads).

const (
	// The pause before a repeat doubles. Several repeats fit into the time after which a leader hands over. Later ones
	// are rare, because a disk may serve nothing else while it tries a bad sector.
	repeatPauseMin = 25 * time.Millisecond
	repeatPauseMax = 30 * time.Second
	// repeatSlicesMax is the number of slices that a repeat reads at once: about 256 kB.
	repeatSlicesMax = 32
)

// readFault covers all failed reads of one file.
type readFault struct {
	id         host.FileID
	first, end int   // the slices to read again
	failures   int   // tells a repeat that another read has failed meanwhile
	err        error // of the last failure
}

// readWatch has the faults of a host's files.
type readWatch struct {
	logger  *slog.Logger
	context context.Context
	stop    context.CancelFunc
	repeats sync.WaitGroup // one goroutine for each fault
	faults  []*readFault   // at most one for each file, oldest first; guarded by files.mu
}

// WatchReads makes the host note each read of its Files that fails with EIO or finds damage. The host logs the file, and
// repeats the read in the background until the fault ends; see ReadFault. Further calls have no effect.
func (h *Host) WatchReads(logger *slog.Logger) {
	f := h.files
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.watch == nil && !f.closed {
		f.watch = &readWatch{logger: logger}
		f.watch.context, f.watch.stop = context.WithCancel(context.Background())
	}
}

// ReadFault returns the error of a read that has failed since WatchReads, or nil. The error names the file. A fault ends
// when a repeat succeeds, or the state no longer needs the file. ReadFault does not wait for the disk, and is safe for
// concurrent use.
func (h *Host) ReadFault() error {
	f := h.files
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.watch == nil {
		return nil
	}
	for _, fault := range f.watch.faults {
		if f.isUsed(fault.id) {
			return fault.err
		}
	}
	return nil
}

// isUsed reports whether the writer or a restart may need a file. The caller holds the lock.
func (f *files) isUsed(id host.FileID) bool {
	k, err := f.find(id)
	return err == nil && !k.isObsolete()
}

// noteFailure notes a failed read if it is evidence against the disk. A read of a removed file, or beyond the end of a
// file, also gets ErrCorrupt, but is none.
func (f *files) noteFailure(id host.FileID, first, count int, err error) {
	if !errors.Is(err, syscall.EIO) && !errors.Is(err, host.ErrCorrupt) {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	w := f.watch
	if w == nil || !f.isUsed(id) || first < 0 || count <= 0 || count > f.known[id].Slices-first {
		return
	}
	if at := slices.IndexFunc(w.faults, func(known *readFault) bool { return known.id == id }); at >= 0 {
		fault := w.faults[at]
		fault.first, fault.end = min(fault.first, first), max(fault.end, first+count)
		fault.failures++
		fault.err = err
		return
	}
	fault := &readFault{id: id, first: first, end: first + count, err: err}
	w.faults = append(w.faults, fault)
	w.repeats.Go(func() { f.keepRepeating(fault, err) })
}

// keepRepeating returns when the fault has ended, or the host is closed.
func (f *files) keepRepeating(fault *readFault, cause error) {
	w := f.watch
	name := fileName(f.config.Dir, fault.id)
	w.logger.Error("a state file cannot be read; the read is repeated", "file", name, "error", cause)
	for pause := repeatPauseMin; retry.Sleep(w.context, pause); pause = min(2*pause, repeatPauseMax) {
		if f.repeat(fault) {
			w.logger.Info("a state file can be read again, or is no longer used", "file", name)
			return
		}
	}
}

// repeat reads the slices of a fault again, and reports whether the fault has ended.
func (f *files) repeat(fault *readFault) bool {
	f.mu.Lock()
	before := *fault
	f.mu.Unlock()

	err := f.checkSlices(before.id, before.first, before.end)

	f.mu.Lock()
	defer f.mu.Unlock()
	// A read that has failed during the check keeps the fault open.
	healed := err == nil && fault.failures == before.failures
	if f.closed || (!healed && f.isUsed(fault.id)) {
		return false
	}
	f.watch.faults = slices.DeleteFunc(f.watch.faults, func(other *readFault) bool { return other == fault })
	return true
}

func (f *files) checkSlices(id host.FileID, first, end int) error {
	r, err := f.reader(id)
	if err != nil {
		return err
	}
	defer r.release()
	for ; first < end && err == nil; first += repeatSlicesMax {
		_, err = r.read(nil, first, min(repeatSlicesMax, end-first))
	}
	return err
}

// close ends the repeats of closed files. The watch may be nil.
func (w *readWatch) close() {
	if w != nil {
		w.stop()
		w.repeats.Wait()
	}
}
