package embedded

import (
	"path/filepath"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Trim implements host.Log. It removes segments in the background if all their frames
// are below the number. The last frame always stays.
func (l *log) Trim(before msg.FrameNumber) error {
	l.mu.Lock()
	l.trimBefore = max(l.trimBefore, before)
	l.mu.Unlock()
	l.tidy()
	return nil
}

// tidy removes and shrinks old segments in the background, unless it does so already.
// Nothing else removes segments.
func (l *log) tidy() {
	l.mu.Lock()
	if l.tidying || l.poison != nil || l.removable() == nil && l.shrinkable() == nil {
		l.mu.Unlock()
		return
	}
	l.tidying = true
	l.running.Add(1)
	l.mu.Unlock()
	l.config.Background(func() {
		defer l.running.Done()
		l.mu.Lock()
		defer l.mu.Unlock()
		for l.poison == nil && (l.trimOne() || l.shrinkOne()) {
		}
		l.tidying = false
	})
}

// trimOne removes the oldest segment if it is not needed, and reports whether it did.
// The caller holds the lock, which trimOne releases during I/O. If a segment cannot be
// removed, the later ones stay too: a gap would look like damage.
func (l *log) trimOne() bool {
	s := l.removable()
	if s == nil {
		return false
	}
	oldest, idle := *s, l.idle
	l.mu.Unlock()
	err := l.discard(&oldest, idle)
	l.mu.Lock()
	if err != nil {
		return false // the next Trim tries again
	}
	l.segments = l.segments[1:]
	return true
}

// removable returns the oldest segment if it is not needed, and nil otherwise. The
// caller holds the lock.
func (l *log) removable() *segment {
	if len(l.segments) < 2 {
		return nil
	}
	if next := l.segments[1].first; next > l.trimBefore || next > l.lastNumber {
		return nil
	}
	return &l.segments[0]
}

// discard removes the file of a segment or keeps it as a spare. It syncs the directory
// in both cases: the file must have lost its old name durably before it is written
// again, and segments must disappear in order.
func (l *log) discard(s *segment, idle bool) error {
	files := l.config.FS
	bytes, err := files.Size(s.name)
	if err != nil {
		return err
	}
	name, keep := l.spares.reuseName(bytes, idle)
	if keep = keep && (!l.isPurged(s) || l.spares.needsOldFile()); !keep {
		name = s.name + removedSuffix
	}
	if err := files.Rename(s.name, name); err != nil {
		return err
	}
	if err := files.SyncDir(filepath.Dir(s.name)); err != nil {
		return err
	}
	if keep {
		l.spares.addFile(spare{name, bytes, s.floor})
	} else {
		removeInSteps(files, name)
		l.spares.retryNow()
	}
	return nil
}

// shrinkOne frees the room after the end of one segment, and reports whether there was
// one to shrink. The caller holds the lock, which shrinkOne releases during I/O.
func (l *log) shrinkOne() bool {
	s := l.shrinkable()
	if s == nil {
		return false
	}
	wasteful, to := *s, s.end+itemHeaderBytes
	s.size = to // even if it fails: it is not tried again
	l.mu.Unlock()
	shrink(l.config.FS, wasteful.name, to)
	l.mu.Lock()
	return true
}

// shrinkOldest frees the room after the ends of the oldest segments if the disk is
// nearly full. A start calls it, because it cannot wait until the log is idle. The
// current segment must not be among them.
func (l *log) shrinkOldest(count int) {
	if l.spares.checkFree(l.config.spareBytes(0)) == nil {
		return
	}
	for i := range max(0, count) {
		if s := &l.segments[i]; s.size > s.end+itemHeaderBytes {
			s.size = s.end + itemHeaderBytes
			shrink(l.config.FS, s.name, s.size)
		}
	}
}

// shrinkable returns a segment with much unused room at its end, and nil if there is
// none or the log is not idle, because freeing room slows down appends. Each crash leaves
// such a segment; without shrinking, repeated crashes would fill the disk. The caller
// holds the lock.
func (l *log) shrinkable() *segment {
	if !l.idle {
		return nil
	}
	for i := range len(l.segments) - 1 {
		if s := &l.segments[i]; s.size-s.end > shrinkBytes {
			return s
		}
	}
	return nil
}
