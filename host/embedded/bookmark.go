package embedded

import (
	"iter"
	"slices"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// bookmarksMax is more than the number of backups and replicas that follow a log.
const bookmarksMax = 16

// bookmark is a place at which a reader has reached the end of the log. Without it, a backup
// would read the whole last segment for each new frame.
type bookmark struct {
	segment uint64
	offset  int64           // 0: the bookmark is empty
	number  msg.FrameNumber // of the frame before offset
	hash    host.FrameHash  // of that frame
}

// Frames implements host.Log. It may also run beside Append; it then fails if a segment is trimmed.
func (l *log) Frames(from msg.FrameNumber) iter.Seq2[host.Frame, error] {
	l.mu.Lock()
	defer l.mu.Unlock()
	segments := slices.Clone(l.segments)
	for _, b := range l.bookmarks {
		if b.number+1 == from && b.segment >= segments[0].number {
			segments[b.segment-segments[0].number].resume = b
		}
	}
	end := &segments[len(segments)-1]
	return func(yield func(host.Frame, error) bool) {
		readFrames(l.config, segments, from)(func(f host.Frame, err error) bool {
			if err == nil && f.Number == end.last {
				l.remember(bookmark{end.number, end.end, f.Number, f.Hash()})
			}
			return yield(f, err)
		})
	}
}

func (l *log) remember(b bookmark) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.bookmarks = append(l.bookmarks[max(0, len(l.bookmarks)+1-bookmarksMax):], b)
}

// LogBytes returns the size of the files that Trim(before) removes and Trim(from) keeps.
func (h *Host) LogBytes(from, before msg.FrameNumber) (total int64) {
	h.log.mu.Lock()
	defer h.log.mu.Unlock()
	for _, s := range h.log.segments[:len(h.log.segments)-1] {
		if from <= s.last && s.last < before {
			total += s.size
		}
	}
	return total
}
