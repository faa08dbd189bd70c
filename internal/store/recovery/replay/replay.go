package replay

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/store/lsm"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
)

// ErrRange reports a position that is not in the log, or whose state is not known.
var ErrRange = errors.New("no such position")

// errBroken reports a look at the state after a move that has failed.
var errBroken = errors.New("the last move has failed: go to another position")

// storeBytes is the memory for the store of rows.
const storeBytes = 32 << 20

// Record is a record with its place in the log.
type Record struct {
	*msg.Record
	Position msg.Position
	Frame    msg.FrameNumber
}

// Replay is a cursor in a log, with the state of all partitions at its position. It
// is not safe for concurrent use.
type Replay struct {
	keys       *keyring.Ring
	scratch    string
	host       *embedded.Host
	stores     *lsm.Shared
	store      rows.Store // nil: it is not open
	records    []place
	first      int  // records at the front that checkpoints contain only together
	whole      bool // the log has all records
	at         int  // records that are folded
	broken     bool // the last move has failed, so the partitions have no valid state
	recovery   *recovery.Recovery
	partitions []partition.Recovered
}

// place is an encoded record with its place in the log.
type place struct {
	position msg.Position
	frame    msg.FrameNumber
	time     msg.Time
	bytes    []byte
}

// Open copies a data directory to a temporary one and returns a Replay at the end
// of its log. Close removes the copy.
func Open(dir string, keys *keyring.Ring) (r *Replay, err error) {
	r = &Replay{keys: keys}
	if r.scratch, err = os.MkdirTemp("", "holdfast-replay-"); err != nil {
		return nil, err
	}
	r.stores = lsm.New(lsm.Config{Bytes: storeBytes, Stores: 1, Keys: keys})
	if r.host, err = openCopy(dir, r.scratch); err == nil {
		err = r.read()
	}
	if err == nil {
		err = r.seek(len(r.records))
	}
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

// Close removes the copy.
func (r *Replay) Close() error {
	err := r.stores.Close()
	if r.host != nil {
		err = errors.Join(err, r.host.Close())
	}
	return errors.Join(err, os.RemoveAll(r.scratch))
}

// read indexes the records of the log. A checkpoint is taken in slices while its
// partition works, so its state is known only after the last record that it has seen.
func (r *Replay) read() (err error) {
	if r.whole, err = r.isWhole(r.host); err != nil {
		return err
	}
	if err := r.rewind(); err != nil {
		return err
	}
	return r.recovery.Read(r.host.Log().Oldest(), func(position msg.Position, bytes []byte) error {
		record, err := recovery.Decode(r.keys, bytes)
		if err != nil {
			return fmt.Errorf("record at position %d: %w", position, err)
		}
		r.records = append(r.records, place{position: position, time: record.Time, bytes: slices.Clone(bytes)})
		if r.host.Identity().Owns(record.Partition) && record.Index <= r.recovery.Checkpoint(record.Partition).End {
			r.first = len(r.records)
		}
		return nil
	}, func(f *host.Frame) error {
		for n := len(r.records); n > 0 && r.records[n-1].frame == 0; n-- {
			r.records[n-1].frame = f.Number
		}
		return nil
	})
}

// isWhole reports whether the log has all records. It has not after it was trimmed, or if it
// follows the checkpoints of an export.
func (r *Replay) isWhole(h host.Host) (bool, error) {
	m, err := host.FilesOf(h).Manifest()
	checkpoints := m.Checkpoints
	if m.IsZero() && err == nil {
		checkpoints, err = h.Snapshots().Current()
	}
	if err != nil || h.Log().Oldest() > 1 {
		return false, err
	}
	scan, err := recovery.Begin(recovery.Config{Host: h, LogOnly: true})
	if err != nil {
		return false, err
	}
	begun := map[msg.Partition]bool{}
	err = scan.Read(h.Log().Oldest(), func(_ msg.Position, bytes []byte) error {
		if record, err := recovery.Decode(r.keys, bytes); err == nil && record.Index == 1 { // read reports the error
			begun[record.Partition] = true
		}
		return nil
	}, func(*host.Frame) error { return nil })
	return !slices.ContainsFunc(checkpoints, func(c host.Checkpoint) bool { return c.Start > 0 && !begun[c.Partition] }), err
}

// rewind moves to the front: to empty partitions if the log has all records, to the
// checkpoints otherwise.
func (r *Replay) rewind() error {
	next, err := recovery.Begin(recovery.Config{Host: r.host, Description: program.Description{Keys: r.keys}, LogOnly: r.whole,
		Rows: recovery.Rows{Open: r.openStore}})
	if err != nil {
		return err
	}
	r.at, r.recovery = 0, next
	for _, p := range r.host.Identity().Owned() {
		if err := r.recovery.Load(p); err != nil {
			return err
		}
	}
	return nil
}

// seek moves to the place after the first n records. Moving backwards folds all of
// them again.
func (r *Replay) seek(n int) (err error) {
	if n < r.at || r.broken {
		err = r.rewind()
	}
	for ; r.at < n && err == nil; r.at++ {
		if err = r.recovery.Fold(r.records[r.at].bytes); err != nil {
			err = fmt.Errorf("replay position %d: %w", r.records[r.at].position, err)
		}
	}
	if err == nil {
		r.partitions, err = r.recovery.Done()
	}
	r.broken = err != nil
	return err
}

// openStore opens the rows once, only for reading.
func (r *Replay) openStore(files host.Files, m host.Manifest, _ msg.Epoch) (_ rows.Store, err error) {
	if r.store == nil {
		r.store, err = r.stores.Open(files, m, 0)
	}
	return r.store, err
}

func (r *Replay) record(n int) (Record, error) {
	p := &r.records[n]
	record, err := recovery.Decode(r.keys, p.bytes)
	return Record{record, p.position, p.frame}, err
}

// Range returns the first and the last position whose state is known. Position 0 is
// before the first record.
func (r *Replay) Range() (first, last msg.Position) {
	return r.positionOf(r.first), r.positionOf(len(r.records))
}

func (r *Replay) positionOf(n int) msg.Position {
	if n == 0 {
		return 0
	}
	return r.records[n-1].position
}

// Position returns the position of the last record that is folded; 0 if none is.
func (r *Replay) Position() msg.Position { return r.positionOf(r.at) }

// Record returns the record at Position; false if the position is 0.
func (r *Replay) Record() (Record, bool) {
	if r.at == 0 {
		return Record{}, false
	}
	record, err := r.record(r.at - 1)
	return record, err == nil
}

// Seek moves to the last record whose position is at most to. Moving backwards
// folds the log again from its front.
func (r *Replay) Seek(to msg.Position) error {
	first, last := r.Range()
	if to < first || to > last {
		return fmt.Errorf("%w: want %d to %d, got %d%s", ErrRange, first, last, to, r.trimmed())
	}
	return r.seek(r.count(func(p *place) bool { return p.position <= to }))
}

// SeekTime moves to the last record that was made at this time or before.
func (r *Replay) SeekTime(to msg.Time) error {
	n := r.count(func(p *place) bool { return p.time <= to })
	if known := max(r.first, 1); !r.whole && n < known && known <= len(r.records) { // a checkpoint has no time of its own
		return fmt.Errorf("%w: %s is too early: the earliest time is %s%s", ErrRange,
			to.Std().Format(time.RFC3339Nano), r.records[known-1].time.Std().Format(time.RFC3339Nano), r.trimmed())
	}
	return r.seek(n)
}

// SeekFrame moves to the last record of a frame.
func (r *Replay) SeekFrame(to msg.FrameNumber) error {
	n := r.count(func(p *place) bool { return p.frame <= to })
	if n < r.first || n == 0 || r.records[n-1].frame != to {
		return fmt.Errorf("%w: the log has no frame %d with records%s", ErrRange, to, r.trimmed())
	}
	return r.seek(n)
}

// count returns the number of records up to the last that is so. Records before it
// count even if they are not so: the times of different partitions are not in order.
func (r *Replay) count(so func(*place) bool) int {
	for n := len(r.records); n > 0; n-- {
		if so(&r.records[n-1]) {
			return n
		}
	}
	return 0
}

// trimmed explains why the range lacks the first records, if it does.
func (r *Replay) trimmed() string {
	if r.whole {
		return ""
	}
	return ": checkpoints have replaced the records before; to go further back, use holdfast restore --at with a backup"
}

// Step moves by a number of records, backwards if it is negative. It stops at the
// ends of the range.
func (r *Replay) Step(by int) error {
	return r.seek(min(max(r.at+by, r.first), len(r.records)))
}

// Find moves to the next record that matches, forwards or backwards. If there is
// none, it returns false and does not move.
func (r *Replay) Find(forwards bool, matches func(*Record) bool) (bool, error) {
	by := 1
	if !forwards {
		by = -1
	}
	for n := r.at + by; n > r.first && n <= len(r.records) || n == r.first && n > 0; n += by {
		record, err := r.record(n - 1)
		if err != nil {
			return false, err
		}
		if matches(&record) {
			return true, r.seek(n)
		}
	}
	return false, nil
}

// Touches reports whether the record changes an instance or sends to it.
func (r *Record) Touches(ref msg.Ref) bool {
	if r.Instance == ref || r.Accepted != nil && r.Accepted.Target == ref {
		return true
	}
	return slices.ContainsFunc(r.Outbox, func(m *msg.Message) bool { return m.Target == ref })
}
