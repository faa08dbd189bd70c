package embedded

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Names in the log directory.
const (
	logDirectory  = "log"
	segmentSuffix = ".segment"
	spareSuffix   = ".spare"
	newSuffix     = ".new" // incomplete; removed when the host is opened
)

// segment is a file of the log.
type segment struct {
	segmentHeader
	name  string
	size  int64           // of the file
	end   int64           // offset after the last item that is read
	last  msg.FrameNumber // first-1 if there is no frame
	floor msg.FrameNumber // see purge.go

	resume bookmark // where reading begins; default at the first item
}

// segmentName returns the path of a segment.
func segmentName(directory string, number uint64) string {
	return filepath.Join(directory, logDirectory, fmt.Sprintf("%010d%s", number, segmentSuffix))
}

// spareName returns the path of a spare file.
func spareName(directory string, number uint64) string {
	return filepath.Join(directory, logDirectory, fmt.Sprintf("%010d%s", number, spareSuffix))
}

// parseNumber returns the number in a name with the suffix.
func parseNumber(name, suffix string) (uint64, bool) {
	digits, ok := strings.CutSuffix(name, suffix)
	if !ok {
		return 0, false
	}
	number, err := strconv.ParseUint(digits, 10, 64)
	return number, err == nil
}

// listNumbered returns the numbers of the log files with the suffix, in order.
func listNumbered(files FS, directory, suffix string) ([]uint64, error) {
	names, err := files.ReadDir(filepath.Join(directory, logDirectory))
	if err != nil {
		return nil, err
	}
	var numbers []uint64
	for _, name := range names {
		if number, ok := parseNumber(name, suffix); ok {
			numbers = append(numbers, number)
		}
	}
	slices.Sort(numbers)
	return numbers, nil
}

// restore is the remedy for all damage.
const restore = "restore the directory from a backup"

// corrupt returns the error for damage in a file.
func corrupt(name string, offset int64, format string, args ...any) error {
	return fmt.Errorf("%s at byte %d: %w: %w: %s", name, offset, host.ErrCorrupt, fmt.Errorf(format, args...), restore)
}

// missingFile returns the error for a file that must exist, with the reason why.
func missingFile(name, reason string) error {
	return fmt.Errorf("%s: %w: the file is missing, but %s: %s", name, host.ErrCorrupt, reason, restore)
}

// missingLog returns the error for a data directory without a segment.
func missingLog(directory string) error {
	return fmt.Errorf("%s: %w: the log is missing: %s, or start with an empty one", filepath.Join(directory, logDirectory), host.ErrCorrupt, restore)
}

// readSegmentHeaders reads the headers of all segments, oldest first, and checks that
// they are consecutive. It sets the end of all segments except the last.
func readSegmentHeaders(files FS, directory string) ([]segment, error) {
	numbers, err := listNumbered(files, directory, segmentSuffix)
	if err != nil {
		return nil, err
	}
	segments := make([]segment, 0, len(numbers))
	for i, number := range numbers {
		s, err := readSegmentHeader(files, segmentName(directory, number), number)
		if err != nil {
			return nil, err
		}
		if i > 0 {
			if err := segments[i-1].setEnd(&s, directory); err != nil {
				return nil, err
			}
		}
		segments = append(segments, s)
	}
	return segments, nil
}

// readSegmentHeader reads one header. An invalid header is damage, because a file gets
// the name of a segment only after its header is durable.
func readSegmentHeader(files FS, name string, number uint64) (segment, error) {
	f, err := files.OpenFile(name, os.O_RDONLY)
	if err != nil {
		return segment{}, err
	}
	defer f.Close()
	var b [segmentHeaderBytes]byte
	n, err := f.ReadAt(b[:], 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return segment{}, err
	}
	header, err := decodeSegmentHeader(b[:n])
	if errors.Is(err, host.ErrIncompatible) {
		return segment{}, fmt.Errorf("%s: %w", name, err)
	}
	if err != nil {
		return segment{}, corrupt(name, 0, "%w", err)
	}
	if header.number != number {
		return segment{}, corrupt(name, 0, "the header belongs to segment %d", header.number)
	}
	size, err := f.Size()
	if err != nil {
		return segment{}, err
	}
	return segment{segmentHeader: header, name: name, size: size, end: size, last: header.first - 1}, nil
}

// setEnd sets the end of s from the header of the next segment.
func (s *segment) setEnd(next *segment, directory string) error {
	if next.number != s.number+1 {
		return missingFile(segmentName(directory, s.number+1), "the segments before and after it exist")
	}
	if next.previousEnd < pageBytes || next.previousEnd > s.end {
		return corrupt(s.name, s.end, "the file has %d bytes, the next segment needs %d", s.end, next.previousEnd)
	}
	if next.first < s.first {
		return corrupt(next.name, 0, "the first frame is %d, that of the previous segment %d", next.first, s.first)
	}
	s.end = next.previousEnd
	s.last = next.first - 1
	return nil
}

// readAhead is the least number of bytes that a segmentReader reads at once, so that
// small frames do not need a read each.
const readAhead = 256 << 10

// segmentReader reads the items of one segment in order.
type segmentReader struct {
	file     File
	name     string
	salt     uint32
	offset   int64           // of the next item
	limit    int64           // offset at which reading ends
	number   msg.FrameNumber // of the last frame
	hash     host.FrameHash  // of the last frame
	sealed   bool            // the last item was a seal
	epoch    msg.Epoch       // newest so far
	window   []byte          // bytes of the file from windowAt on
	windowAt int64
}

// openReader returns a reader at the first item of a segment.
func openReader(config *Config, s *segment) (*segmentReader, error) {
	f, err := config.FS.OpenFile(s.name, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	return &segmentReader{
		file: f, name: s.name, salt: saltSum(s.salt), offset: pageBytes, limit: s.end,
		number: s.first - 1, hash: s.previous, epoch: s.epoch,
	}, nil
}

func (r *segmentReader) close() { _ = r.file.Close() }

// bytes returns n bytes at the offset, or fewer at the end of the segment. They are
// valid until the next call.
func (r *segmentReader) bytes(offset int64, n int) ([]byte, error) {
	n = int(min(int64(n), max(0, r.limit-offset)))
	if offset < r.windowAt || offset+int64(n) > r.windowAt+int64(len(r.window)) {
		if err := r.fill(offset, max(n, int(min(readAhead, r.limit-offset)))); err != nil {
			return nil, err
		}
	}
	window := r.window[offset-r.windowAt:]
	return window[:min(n, len(window))], nil
}

// fill reads a new window at the offset.
func (r *segmentReader) fill(offset int64, n int) error {
	if cap(r.window) < n {
		r.window = make([]byte, n)
	}
	read, err := r.file.ReadAt(r.window[:n], offset)
	r.window, r.windowAt = r.window[:read], offset
	if err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("read %s at byte %d: %w", r.name, offset, err)
	}
	return nil
}

// next reads the item at the offset and moves the offset after it. If there is no valid
// item, the error is errBad and the offset stays. The payload is valid until the next
// call.
func (r *segmentReader) next() (item, host.Frame, error) {
	header, err := r.bytes(r.offset, itemHeaderBytes)
	if err != nil {
		return item{}, host.Frame{}, err
	}
	i, err := decodeItem(header, r.salt)
	if err != nil {
		return item{}, host.Frame{}, err
	}
	switch i.kind {
	case itemSeal:
		return i, host.Frame{}, r.readSeal(i)
	case itemNext:
		return i, host.Frame{}, fmt.Errorf("%w: the next segment is missing: %s", host.ErrCorrupt, restore)
	}
	if (i.number != r.number+1 || i.hash != r.hash) && !invariant.Mutated(invariant.AcceptStaleFrame) {
		return i, host.Frame{}, invalid("frame %d does not follow frame %d", i.number, r.number)
	}
	b, err := r.bytes(r.offset, itemHeaderBytes+int(i.length))
	if err != nil {
		return i, host.Frame{}, err
	}
	if len(b) < itemHeaderBytes+int(i.length) {
		return i, host.Frame{}, invalid("the file ends within frame %d", i.number)
	}
	payload := b[itemHeaderBytes:]
	if crc32.Update(r.salt, castagnoli, payload) != i.checksum && !invariant.Mutated(invariant.AcceptTornFrame) {
		return i, host.Frame{}, invalid("the checksum of frame %d does not match", i.number)
	}
	f := i.frame(payload)
	r.offset += itemHeaderBytes + int64(i.length)
	r.number, r.hash, r.sealed = f.Number, f.Hash(), false
	r.epoch = max(r.epoch, i.epoch)
	return i, f, nil
}

// readSeal compares a seal with the frame before it and moves the offset after it.
func (r *segmentReader) readSeal(i item) error {
	if i.number != r.number || i.hash != r.hash {
		return invalid("a seal of frame %d follows frame %d", i.number, r.number)
	}
	r.offset += itemHeaderBytes
	r.sealed = true
	r.epoch = max(r.epoch, i.epoch)
	return nil
}

// newestFrameAfter searches for items after the invalid bytes at the offset. If there
// is one, the invalid bytes were durable before it was written, so they are damage. It
// returns the highest frame number that it finds, or 0, and the offset of the first
// item. It searches at every byte, because a damaged length hides the place of the next
// item.
func (r *segmentReader) newestFrameAfter() (newest msg.FrameNumber, first int64, err error) {
	for at := r.offset + 1; at+itemHeaderBytes <= r.limit; {
		b, err := r.bytes(at, readAhead)
		if err != nil || len(b) < itemHeaderBytes {
			return newest, first, err
		}
		i, number := r.findHeader(b)
		if i < 0 {
			at += int64(len(b) - itemHeaderBytes + 1)
			continue
		}
		if newest == 0 {
			first = at + int64(i)
		}
		newest = max(newest, number)
		at += int64(i) + 1
	}
	return newest, first, nil
}

// findHeader returns the index of the first item in b with a new frame number, and that
// number; the index is -1 if there is none. An item of a newer format counts as the next
// frame.
func (r *segmentReader) findHeader(b []byte) (index int, number msg.FrameNumber) {
	for from := 0; ; {
		i := bytes.Index(b[from:], []byte(itemPrefix))
		if i < 0 || from+i+itemHeaderBytes > len(b) {
			return -1, 0
		}
		from += i
		found, err := decodeItem(b[from:], r.salt)
		if err == nil && found.number > r.number {
			return from, found.number
		}
		if errors.Is(err, host.ErrIncompatible) {
			return from, r.number + 1
		}
		from++
	}
}

// isTorn reports whether the bytes at the offset begin like the next frame. Frames from
// an earlier use of the file have smaller numbers. The result is only for reports.
func (r *segmentReader) isTorn() (bool, error) {
	b, err := r.bytes(r.offset, itemHeaderBytes)
	if err != nil || len(b) < itemNumberEnd || string(b[:len(itemPrefix)]) != itemPrefix {
		return false, err
	}
	return msg.FrameNumber(binary.BigEndian.Uint64(b[itemNumberEnd-8:])) == r.number+1, nil
}

// drawSalt returns a random salt for a new use of a file.
func drawSalt(config *Config) (uint64, error) {
	var b [8]byte
	if invariant.Mutated(invariant.AcceptStaleFrame) {
		return 0, nil
	}
	if _, err := io.ReadFull(config.Random, b[:]); err != nil {
		return 0, fmt.Errorf("read a random salt: %w", err)
	}
	return binary.BigEndian.Uint64(b[:]), nil
}
