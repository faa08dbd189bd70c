package embedded

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// tail describes the end of the log.
type tail struct {
	name     string          // of the last segment
	epoch    msg.Epoch       // newest in the log
	number   msg.FrameNumber // of the last frame; 0 if there is none
	hash     host.FrameHash  // of the last frame
	last     host.Frame      // set if unproven
	lastAt   int64           // offset of the last frame in its segment
	lastEnd  int64           // offset after the last frame; a seal may follow
	end      int64           // offset after the last valid item
	lone     bool            // the last segment has at most one frame
	unproven bool            // the last frame may exist only in the page cache
	reason   error           // why there is no valid item at end
	torn     bool            // the bytes at end begin like a frame
	damage   error           // proof that these bytes are damaged; nil: the last write may have been interrupted
	written  msg.FrameNumber // newest frame that was written, according to the damage
}

// findTail reads the end of the log. If it is damaged, findTail returns an error.
func findTail(config *Config, segments []segment) (tail, error) {
	t, err := readTail(config, segments)
	if err == nil {
		err = t.damage
	}
	return t, err
}

// readTail reads the last segment up to the first invalid bytes, and finds out whether
// they are damaged or were never completely written.
func readTail(config *Config, segments []segment) (tail, error) {
	s := &segments[len(segments)-1]
	r, err := openReader(config, s)
	if err != nil {
		return tail{}, err
	}
	defer r.close()
	t := tail{name: s.name, number: s.first - 1, hash: s.previous, lone: true}
	for t.reason == nil {
		at := r.offset
		i, f, err := r.next()
		switch {
		case errors.Is(err, errBad) || errors.Is(err, host.ErrCorrupt):
			t.reason = err
		case err != nil:
			return tail{}, fmt.Errorf("%s at byte %d: %w", s.name, at, err)
		case i.kind == itemFrame:
			t.lone = t.number < s.first
			t.number, t.lastAt, t.lastEnd = f.Number, at, r.offset
		}
	}
	t.end, t.epoch, t.hash, t.written = r.offset, r.epoch, r.hash, t.number
	if err := t.findDamage(config, r, s); err != nil {
		return tail{}, err
	}
	if t.torn, err = r.isTorn(); err != nil {
		return tail{}, err
	}
	t.unproven = t.number >= s.first && !r.sealed && t.end > s.complete
	if t.unproven {
		t.last, err = r.frameAt(t.lastAt)
	}
	return t, err
}

// findDamage sets t.damage if the invalid bytes at the end were durable once: they are in
// the part that was synced before the file was renamed, or later frames follow them.
// Otherwise, a power cut may have interrupted the last write.
func (t *tail) findDamage(config *Config, r *segmentReader, s *segment) error {
	if invariant.Mutated(invariant.CutDamage) {
		return nil
	}
	newest, at, err := r.newestFrameAfter()
	switch {
	case err != nil:
		return err
	case errors.Is(t.reason, host.ErrCorrupt):
		t.damage = fmt.Errorf("%s at byte %d: %w", s.name, t.end, t.reason)
	case s.size < s.bytes:
		t.damage = corrupt(s.name, s.size, "the file is truncated from %d to %d bytes", s.bytes, s.size)
	case t.end < s.complete:
		t.damage = corrupt(s.name, t.end, "%w, but the bytes there were durable", t.reason)
	case newest > 0:
		t.damage = corrupt(s.name, t.end, "%w, but a later frame is valid at byte %d", t.reason, at)
	default:
		return nil
	}
	t.written = max(newest, t.number+1)
	return nil
}

// checkLoss returns an error if durable frames are missing at the end of the log, unless
// Config.AcceptLoss names exactly these frames and no checkpoint needs them.
func (t *tail) checkLoss(config *Config, known noted, checkpoint msg.FrameNumber, found *Recovered) error {
	lost := host.Loss{First: t.number + 1, Last: max(t.written, known.number)}
	switch {
	case lost.Last < lost.First || invariant.Mutated(invariant.CutDamage):
		found.Complete = known.newest
		return nil
	case (lost == config.AcceptLoss || config.copied && known.number < lost.First) && checkpoint <= lost.First:
		found.Lost = lost
		return nil
	}
	cause := t.damage
	if cause == nil {
		cause = corrupt(t.name, t.end, "%w, but frame %d was durable", t.reason, known.number)
	}
	if checkpoint > lost.First {
		return fmt.Errorf("the log has lost frames %v, and a checkpoint needs them: %w", lost, cause)
	}
	return &host.LossError{Loss: lost, Cause: cause}
}

// frameAt returns a copy of the frame at the offset.
func (r *segmentReader) frameAt(offset int64) (host.Frame, error) {
	header, err := r.bytes(offset, itemHeaderBytes)
	if err != nil {
		return host.Frame{}, err
	}
	i, err := decodeItem(header, r.salt)
	if err != nil {
		return host.Frame{}, corrupt(r.name, offset, "%w", err)
	}
	b, err := r.bytes(offset, itemHeaderBytes+int(i.length))
	if err != nil {
		return host.Frame{}, err
	}
	return i.frame(append([]byte(nil), b[itemHeaderBytes:]...)), nil
}

// recoverLog reads the end of the log and starts a new segment. If the last frame may
// exist only in the page cache, it is written again to the new segment, so that a power
// cut cannot take away a frame that Frames has yielded. Checkpoint is the newest frame
// that a checkpoint names.
func recoverLog(config *Config, spares *spares, segments []segment, known noted, checkpoint msg.FrameNumber, found *Recovered) (*log, error) {
	l := &log{config: config, spares: spares}
	spares.logged = l.bytes
	header := segmentHeader{number: 1, first: 1, epoch: 1}
	var again *host.Frame
	t, err := tail{name: filepath.Join(config.Dir, logDirectory), reason: invalid("the log has no segment")}, error(nil)
	if len(segments) > 0 {
		t, err = readTail(config, segments)
	}
	if err == nil {
		err = t.checkLoss(config, known, checkpoint, found)
	}
	if err != nil {
		return nil, err
	}
	if len(segments) > 0 {
		l.segments, l.lastNumber, l.hash.hash = segments, t.number, t.hash
		header, again = t.nextHeader(config, &segments[len(segments)-1])
		t.report(found)
	} else if f := config.first; f != nil {
		header.first, header.previous = f.Number, f.Previous
		l.lastNumber, l.hash.hash = f.Number-1, f.Previous
	}
	l.epoch = header.epoch
	if n := len(l.segments); n > 0 && l.segments[n-1].number < header.number {
		l.segments[n-1].end, l.segments[n-1].last = header.previousEnd, header.first-1
	}
	l.shrinkOldest(len(l.segments) - 1)
	first, err := spares.firstFile(config.FirstSegmentBytes)
	if err == nil {
		err = l.startSegment(header, again, first)
	}
	if err != nil {
		return nil, fmt.Errorf("create a log segment: %w", err)
	}
	l.shrinkOldest(len(l.segments) - 1) // now also the last segment of the last process
	if l.segments[len(l.segments)-1].bytes < config.spareBytes(0) {
		// Half of this segment is not enough for work in progress.
		spares.secure()
	}
	found.Segments = len(l.segments)
	return l, nil
}

// report copies the findings for the caller of Open.
func (t *tail) report(found *Recovered) {
	found.Sealed = !t.unproven
	if t.torn || found.Lost != (host.Loss{}) {
		found.CutFile, found.CutOffset, found.CutReason = t.name, t.end, cmp.Or(t.damage, t.reason)
	}
}

// nextHeader returns the header of the new segment, and the frame to write again to it;
// nil if there is none.
func (t *tail) nextHeader(config *Config, old *segment) (segmentHeader, *host.Frame) {
	header := old.segmentHeader
	header.epoch = t.epoch + 1
	again := &t.last
	if !t.unproven || invariant.Mutated(invariant.TrustCache) {
		again = nil
	}
	switch {
	case t.number < old.first:
		// The new segment replaces the old one, which has no frame.
	case again == nil:
		// The old segment ends before its seal. The seal proves that the frame is
		// durable, but the seal itself may exist only in the page cache.
		header.number, header.first = old.number+1, t.number+1
		header.previous, header.previousEnd = t.hash, t.lastEnd
		if invariant.Mutated(invariant.TrustSeal) {
			header.previousEnd = t.end
		}
	case t.lone:
		// The new segment replaces the old one, whose only frame it contains.
	default:
		header.number, header.first = old.number+1, t.number
		header.previous, header.previousEnd = t.last.Previous, t.lastAt
	}
	return header, again
}

// writeSegment writes the header and the first frame, if there is one, to a spare file
// and renames it to the segment.
func writeSegment(config *Config, s spare, buffer *[]byte, header segmentHeader, f *host.Frame) (_ File, _ segment, err error) {
	header.complete = pageBytes
	if f != nil {
		header.complete += itemHeaderBytes + int64(len(f.Payload))
	}
	if header.salt, err = drawSalt(config); err != nil {
		return nil, segment{}, err
	}
	file, err := config.FS.OpenFile(s.name, os.O_RDWR)
	if err != nil {
		return nil, segment{}, err
	}
	if header.bytes, err = lengthen(file, s.bytes, header.complete); err != nil {
		_ = file.Close()
		return nil, segment{}, err
	}
	begun := segment{segmentHeader: header, name: segmentName(config.Dir, header.number), size: header.bytes, end: header.complete, last: header.first - 1}
	begun.floor = min(s.floor, header.first)
	if f != nil {
		begun.last = f.Number
	}
	if err := begun.write(config, file, s.name, buffer, f); err != nil {
		_ = file.Close()
		return nil, segment{}, err
	}
	return file, begun, nil
}

// lengthen makes a spare file longer if the first frame needs more than half of it,
// because the second half is for work in progress when there is no room for another
// segment. If the disk is full, the frame alone must fit. It returns the new size.
func lengthen(file File, bytes, used int64) (int64, error) {
	if wanted := roundUp(2 * used); wanted > bytes {
		err := file.Allocate(wanted)
		if err == nil || !isNoSpace(err) {
			return wanted, err
		}
	}
	if needed := roundUp(used + itemHeaderBytes); needed > bytes {
		return needed, file.Allocate(needed)
	}
	return bytes, nil
}

// write writes the segment to the spare file and renames the file.
func (s *segment) write(config *Config, file File, from string, buffer *[]byte, f *host.Frame) error {
	*buffer = append((*buffer)[:0], s.encode()...)
	var payload []byte
	if f != nil {
		*buffer = appendFrameHeader(*buffer, f, saltSum(s.salt))
		payload = f.Payload
	}
	if err := writeFrame(file, 0, buffer, payload); err != nil {
		return err
	}
	if err := file.Datasync(); err != nil {
		return err
	}
	if err := config.FS.Rename(from, s.name); err != nil {
		return err
	}
	return config.FS.SyncDir(filepath.Dir(s.name))
}

// readFrames returns the frames in the segments from a number on. The ends of all
// segments must be set.
func readFrames(config *Config, segments []segment, from msg.FrameNumber) iter.Seq2[host.Frame, error] {
	return func(yield func(host.Frame, error) bool) {
		for i := range segments {
			s := &segments[i]
			if s.last < from || s.last < s.first {
				continue
			}
			if !readSegment(config, s, from, yield) {
				return
			}
		}
	}
}

// readSegment yields the frames of one segment. If the segment has invalid bytes or does
// not end with frame s.last, it yields an error. It reports whether to continue.
func readSegment(config *Config, s *segment, from msg.FrameNumber, yield func(host.Frame, error) bool) bool {
	r, err := openReader(config, s)
	if err != nil {
		yield(host.Frame{}, err)
		return false
	}
	defer r.close()
	if b := s.resume; b.offset > 0 {
		r.offset, r.number, r.hash = b.offset, b.number, b.hash
	}
	for r.offset < s.end {
		i, f, err := r.next()
		if errors.Is(err, errBad) {
			err = corrupt(s.name, r.offset, "%w", err)
		}
		if err != nil {
			yield(host.Frame{}, err)
			return false
		}
		if i.kind == itemFrame && f.Number >= from && !yield(f, nil) {
			return false
		}
	}
	if r.number != s.last {
		yield(host.Frame{}, corrupt(s.name, r.offset, "the segment ends with frame %d, want %d", r.number, s.last))
		return false
	}
	return true
}
