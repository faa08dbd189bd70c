package recovery

import (
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Saver writes checkpoints to the host and trims the log to the frames that they need.
// One goroutine at a time may call its methods; Report and Room are safe for concurrent
// use.
type Saver struct {
	Keys *keyring.Ring // set before the first call; may be nil

	host   host.Host
	send   func(loop int, in partition.Input)
	logger *slog.Logger

	writers map[msg.Partition]host.SnapshotWriter
	errs    map[msg.Partition]error

	current map[msg.Partition]host.Checkpoint

	mu    sync.Mutex
	needs []needs // latest report of each loop

	shortages atomic.Uint64 // value of host.Log.Shortages at the last request for checkpoints
}

// needs is the latest result of partition.Loop.Needs.
type needs struct {
	oldest    msg.FrameNumber
	unchanged []host.Checkpoint
	wanted    bool // the next call of Report updates it
}

// NewSaver returns a Saver for a number of loops. It calls send with the results for each
// loop.
func NewSaver(h host.Host, loops int, send func(loop int, in partition.Input), logger *slog.Logger) *Saver {
	return &Saver{
		host: h, send: send, logger: logger,
		writers: map[msg.Partition]host.SnapshotWriter{}, errs: map[msg.Partition]error{},
		current: map[msg.Partition]host.Checkpoint{}, needs: make([]needs, loops),
	}
}

// Close aborts the checkpoints that are not published. The loops must have ended.
func (s *Saver) Close() {
	for _, w := range s.writers {
		w.Abort()
	}
}

// Last publishes the final positions of all checkpoints and trims the log, so that the
// next start reads as little as possible. The loops must have ended.
func (s *Saver) Last(loops []*partition.Loop) {
	for i, l := range loops {
		s.needs[i].oldest, s.needs[i].unchanged = l.Needs()
	}
	if err := s.makeCurrent(nil); err != nil {
		s.logger.Warn("the checkpoints were not updated at the end: the next start takes longer", "error", err)
	}
}

// Write writes a slice of a checkpoint and sends the result to its loop.
func (s *Saver) Write(loop int, slice partition.Slice) {
	slice.Err = s.write(slice)
	s.send(loop, partition.Input{Kind: partition.InputSaved, Saved: &slice})
}

// write appends a slice to its checkpoint. After an error, it refuses the other slices of
// the checkpoint.
func (s *Saver) write(slice partition.Slice) error {
	p := slice.Partition
	if slice.First {
		s.drop(p)
		delete(s.errs, p)
		w, err := s.host.Snapshots().Create(p)
		if err != nil {
			return s.abandon(p, err)
		}
		s.writers[p] = w
	}
	if err := s.errs[p]; err != nil {
		return err
	}
	w := s.writers[p]
	if err := w.Write(s.Keys.Encrypt(nil, uint16(p), slice.Bytes)); err != nil {
		return s.abandon(p, err)
	}
	if slice.Last {
		if err := w.Sync(); err != nil {
			return s.abandon(p, err)
		}
	}
	return nil
}

// abandon aborts a checkpoint because of an error, which it returns.
func (s *Saver) abandon(p msg.Partition, err error) error {
	s.logger.Error("a checkpoint was not written: it is repeated when the log has grown", "partition", p, "error", err)
	s.errs[p] = err
	s.drop(p)
	return err
}

func (s *Saver) drop(p msg.Partition) {
	if w := s.writers[p]; w != nil {
		w.Abort()
		delete(s.writers, p)
	}
}

// Publish publishes a complete checkpoint and sends the result to its loop.
func (s *Saver) Publish(loop int, c host.Checkpoint) {
	w := s.writers[c.Partition]
	delete(s.writers, c.Partition)
	err := s.makeCurrent([]host.Published{{Checkpoint: c, Writer: w}})
	s.send(loop, partition.Input{Kind: partition.InputPublished, Partition: c.Partition, Err: err})
	if err != nil {
		s.logger.Error("a checkpoint was not published: it is repeated when the log has grown", "partition", c.Partition, "error", err)
		return
	}
	for i := range s.needs {
		s.send(i, partition.Input{Kind: partition.InputNudge}) // causes a call of Report
	}
}

// makeCurrent publishes a list, together with the new positions of checkpoints whose
// partitions have not changed. Then it trims the log.
func (s *Saver) makeCurrent(list []host.Published) error {
	before, unchanged := s.takeNeeds()
	for _, later := range unchanged {
		fresh := len(list) > 0 && list[0].Checkpoint.Partition == later.Partition
		if !fresh && later.Start >= s.current[later.Partition].Start {
			list = append(list, host.Published{Checkpoint: later})
		}
	}
	if len(list) > 0 {
		if err := s.host.Snapshots().Publish(list); err != nil {
			return err
		}
	}
	for _, p := range list {
		s.current[p.Checkpoint.Partition] = p.Checkpoint
	}
	if invariant.Mutated(invariant.SkipTrim) {
		return nil
	}
	if err := s.host.Log().Trim(before); err != nil {
		s.logger.Warn("the log was not trimmed: it is repeated after the next checkpoint", "before", before, "error", err)
	}
	return nil
}

// Trim trims the log as far as the latest reports of the loops allow.
func (s *Saver) Trim() {
	if err := s.makeCurrent(nil); err != nil {
		s.logger.Error("the log was not trimmed: it is repeated after the next checkpoint", "error", err)
	}
}

// Room returns the result of host.Log.Room. After a shortage, it makes all partitions take
// checkpoints, so that the log can be trimmed.
func (s *Saver) Room() error {
	err := s.host.Log().Room()
	s.handleShortage()
	return err
}

// handleShortage makes all partitions take checkpoints if there was a shortage since the
// last call.
func (s *Saver) handleShortage() {
	now, before := s.host.Log().Shortages(), s.shortages.Load()
	if now == before || !s.shortages.CompareAndSwap(before, now) {
		return
	}
	for i := range s.needs {
		s.send(i, partition.Input{Kind: partition.InputSweep})
	}
}

// takeNeeds returns the latest reports of the loops and requests new ones.
func (s *Saver) takeNeeds() (oldest msg.FrameNumber, unchanged []host.Checkpoint) {
	s.mu.Lock()
	defer s.mu.Unlock()
	oldest = s.needs[0].oldest
	for i := range s.needs {
		if oldest = min(oldest, s.needs[i].oldest); invariant.Mutated(invariant.ApplyPastHole) {
			oldest = max(oldest, s.needs[i].oldest)
		}
		unchanged = append(unchanged, s.needs[i].unchanged...)
		s.needs[i].wanted = true
	}
	return oldest, unchanged
}

// Report updates the needs of a loop if that was requested. The loop calls it after each
// step.
func (s *Saver) Report(loop int, l *partition.Loop) {
	s.handleShortage() // also timers and activities make the log grow, which do not call Room
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := &s.needs[loop]; n.wanted {
		n.wanted = false
		n.oldest, n.unchanged = l.Needs()
	}
}
