package partition

import (
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

const (
	// sliceBytes is the part of a checkpoint that is taken between commands: about
	// 100 µs of copying.
	sliceBytes = 64 << 10
	// slicesInFlight bounds the slices that wait to be written, and so the memory
	// and the unsynced bytes of a checkpoint.
	slicesInFlight = 4
	// saveRetry is how many bytes the log grows after a failed checkpoint before
	// the next one begins.
	saveRetry = 1 << 20
)

// Slice is a piece of a checkpoint to be written to its file.
type Slice struct {
	Partition msg.Partition
	Bytes     []byte
	First     bool  // begins a file
	Last      bool  // ends the file, which is then synced
	Err       error // of writing it; set in InputSaved
}

// saving is a checkpoint in progress.
type saving struct {
	checkpoint host.Checkpoint
	first      bool
	taken      bool // there are no more slices
	flying     int  // slices that are being written
	waiting    bool // for the log to be durable at the end
	publishing bool
	err        error
}

// saver takes one checkpoint at a time.
type saver struct {
	current   *member // being saved
	grown     int64   // bytes of log since the last one began
	flushing  bool
	requested int      // checkpoints to take, however little the log has grown
	sweeping  bool     // set Output.Swept when none is requested any more
	slice     int      // bytes of a slice
	spare     [][]byte // buffers of slices that were written
}

// wants reports whether the saver has something to do in this turn.
func (s *saver) wants() bool {
	m := s.current
	return m != nil && !m.saving.taken && m.saving.flying < slicesInFlight || m == nil && (s.flushing || s.requested > 0 || s.sweeping)
}

// checkpoint continues the current checkpoint, or begins one if it is time.
func (l *Loop) checkpoint() {
	s := &l.saver
	if s.current == nil {
		l.beginCheckpoint()
	}
	m := s.current
	if m == nil {
		return
	}
	if !m.saving.taken && m.saving.flying < slicesInFlight {
		l.takeSlice(m)
	}
	l.completeCheckpoint(m)
}

// beginCheckpoint begins the checkpoint of the changed partition whose last one
// is oldest, if the log has grown enough or a checkpoint was requested.
func (l *Loop) beginCheckpoint() {
	s := &l.saver
	if s.requested == 0 && s.sweeping {
		s.sweeping, l.out.Swept = false, true
	}
	if !s.flushing && s.requested == 0 && s.grown < l.checkpointEvery() {
		return
	}
	s.requested = max(0, s.requested-1)
	oldest := l.oldestChanged()
	if oldest == nil && s.flushing {
		oldest = l.neverSaved()
	}
	if oldest == nil {
		l.out.Flushed, s.flushing = s.flushing, false
		s.grown, s.requested = 0, 0
		return
	}
	s.grown = 0
	frame := l.config.Buffer.Frame()
	oldest.saving = &saving{first: true, checkpoint: host.Checkpoint{
		Partition: oldest.id, Start: oldest.engine.BeginCheckpoint(), Frame: frame}}
	s.current = oldest
}

// logBytesMin is the least bound on the log: with less, small states would be
// written again and again. The log's segments are reused at this size.
const logBytesMin = 64 << 20

// checkpointEvery returns how many bytes of log lie between two checkpoints.
// Within bounds, every partition is checkpointed once while the log grows by the
// size of all checkpoints: then writing checkpoints costs about as much as writing
// the log, and reading the log at a start about as much as reading checkpoints.
func (l *Loop) checkpointEvery() int64 {
	var bytes int64
	for _, m := range l.owned {
		bytes += m.saved.Bytes
	}
	bytes = min(max(bytes, logBytesMin), l.config.CheckpointBytes)
	return max(bytes/int64(len(l.owned)), saveRetry)
}

// oldestChanged returns the changed partition whose checkpoint is oldest; nil if
// none has changed.
func (l *Loop) oldestChanged() (oldest *member) {
	for _, m := range l.owned {
		if m.changed() && (oldest == nil || m.saved.Frame < oldest.saved.Frame) {
			oldest = m
		}
	}
	return oldest
}

// neverSaved returns a partition that has no checkpoint, or nil. If it is empty it
// needs one, too: otherwise recovery searches the whole log for its records.
func (l *Loop) neverSaved() *member {
	for _, m := range l.owned {
		if m.saved.Frame == 0 {
			return m
		}
	}
	return nil
}

// changed reports whether the partition has records after its checkpoint.
func (m *member) changed() bool { return m.engine.Index() > m.saved.Start }

func (l *Loop) takeSlice(m *member) {
	s := &l.saver
	var b []byte
	if n := len(s.spare); n > 0 {
		b, s.spare = s.spare[n-1], s.spare[:n-1]
	}
	b, done := m.engine.Slice(b[:0], s.slice)
	l.stats.LargestSlice = max(l.stats.LargestSlice, int64(len(b)))
	l.out.Slices = append(l.out.Slices, Slice{Partition: m.id, Bytes: b, First: m.saving.first, Last: done})
	m.saving.first = false
	m.saving.flying++
	m.saving.checkpoint.Bytes += int64(len(b))
	if done {
		m.saving.taken = true
		m.saving.checkpoint.End = m.engine.Index()
	}
}

// completeCheckpoint releases a checkpoint to be published once its file is
// written and the log is durable at its end. It drops one that has failed.
func (l *Loop) completeCheckpoint(m *member) {
	switch sv := m.saving; {
	case sv.flying > 0 || sv.publishing:
	case sv.err != nil:
		l.dropCheckpoint(m)
	case sv.taken && (m.durable >= sv.checkpoint.End || invariant.Mutated(invariant.PublishEarly)):
		sv.publishing = true
		l.out.Published = append(l.out.Published, sv.checkpoint)
	case sv.taken && !sv.waiting:
		sv.waiting = true
		l.config.Buffer.Want(l.position, 1)
		l.out.Appended = true
	}
}

// dropCheckpoint drops a failed checkpoint. The next one begins when the log has
// grown, so that a full disk does not keep the loop busy. A flush ends without it.
func (l *Loop) dropCheckpoint(m *member) {
	m.saving = nil
	l.saver.current = nil
	l.saver.requested = 0
	l.stats.CheckpointFailures++
	if l.saver.flushing {
		l.saver.flushing, l.out.Flushed = false, true
	}
}

func (l *Loop) sliceSaved(in *Input, _ msg.Time) {
	m := l.members[in.Saved.Partition]
	if m.saving == nil {
		return
	}
	m.saving.flying--
	if in.Saved.Err != nil {
		m.saving.err, m.saving.taken = in.Saved.Err, true
	}
	l.saver.spare = append(l.saver.spare, in.Saved.Bytes)
}

func (l *Loop) checkpointPublished(in *Input, _ msg.Time) {
	m := l.members[in.Partition]
	if in.Err != nil {
		l.dropCheckpoint(m)
		return
	}
	m.saved = m.saving.checkpoint
	m.saving = nil
	l.saver.current = nil
	l.stats.Checkpoints++
}

// Needs returns the oldest frame that recovery of the loop's partitions needs, and
// the checkpoints of unchanged partitions, moved to the current frame. Later
// records are in that frame or after it. So the log may be trimmed up to the
// oldest frame, but only once the unchanged checkpoints are published: until then
// recovery begins at the frames of the published ones.
func (l *Loop) Needs() (oldest msg.FrameNumber, unchanged []host.Checkpoint) {
	frame := l.config.Buffer.Frame()
	oldest = frame
	for _, m := range l.owned {
		switch {
		case m.changed():
			oldest = min(oldest, m.saved.Frame)
		case m.saved.Frame > 0:
			later := m.saved
			later.Frame = frame
			unchanged = append(unchanged, later)
		}
	}
	return oldest, unchanged
}
