package embedded

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// The format of the log, as specified by docs/guide/reference/log-format.md. Integers are
// big-endian.
const (
	// formatVersion is that of the headers and the manifest. FORMAT has the reader of the whole directory.
	formatVersion = 1
	// readerVersion is the oldest format version whose programs can read the files.
	readerVersion = 1
	// logGroup is the number of the only log group.
	logGroup = 0

	// pageBytes is the unit that a disk writes whole. The segment header is alone on
	// the first page of its file, so that no write of a frame can damage it.
	pageBytes = 4096
	// segmentHeaderBytes is the used part of that page.
	segmentHeaderBytes = 128
	// itemHeaderBytes is the size of a frame header, a seal and a next item.
	itemHeaderBytes = 72
	// itemNumberEnd is the offset after the frame number in an item.
	itemNumberEnd = 32
)

// Magic bytes. All items have the same prefix, for which newestFrameAfter searches.
const (
	segmentMagic = "\x8aHFlogH\n"
	frameMagic   = "\x8aHFlogF\n"
	sealMagic    = "\x8aHFlogS\n"
	nextMagic    = "\x8aHFlogN\n"
	itemPrefix   = "\x8aHFlog"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// errBad reports bytes that this package does not write. Errors made by invalid match it.
var errBad = errors.New("invalid bytes")

// invalidError is an error that matches errBad.
type invalidError string

func (e invalidError) Error() string { return string(e) }

func (invalidError) Is(target error) bool { return target == errBad }

// invalid returns an error that matches errBad and describes the bytes.
func invalid(format string, args ...any) error {
	return invalidError(fmt.Sprintf(format, args...))
}

// segmentHeader is the first page of a segment.
type segmentHeader struct {
	number      uint64          // of the segment; the first is 1
	salt        uint64          // random, new for each use of the file
	epoch       msg.Epoch       // newest when the segment was created
	first       msg.FrameNumber // of the segment
	previous    host.FrameHash  // of frame first-1
	previousEnd int64           // offset at which the previous segment ends
	bytes       int64           // size of the file
	complete    int64           // offset up to which the file was synced before it was renamed
}

// encode returns the page with the header.
func (h *segmentHeader) encode() []byte {
	b := make([]byte, pageBytes)
	copy(b, segmentMagic)
	binary.BigEndian.PutUint16(b[8:], formatVersion)
	binary.BigEndian.PutUint16(b[10:], readerVersion)
	binary.BigEndian.PutUint16(b[12:], logGroup)
	binary.BigEndian.PutUint64(b[16:], h.number)
	binary.BigEndian.PutUint64(b[24:], h.salt)
	binary.BigEndian.PutUint64(b[32:], uint64(h.epoch))
	binary.BigEndian.PutUint64(b[40:], uint64(h.first))
	copy(b[48:64], h.previous[:])
	binary.BigEndian.PutUint64(b[64:], uint64(h.previousEnd))
	binary.BigEndian.PutUint64(b[72:], uint64(h.bytes))
	binary.BigEndian.PutUint64(b[80:], uint64(h.complete))
	const sum = segmentHeaderBytes - 4
	binary.BigEndian.PutUint32(b[sum:], crc32.Checksum(b[:sum], castagnoli))
	return b
}

// decodeSegmentHeader decodes a segment header. The error is errBad, or
// host.ErrIncompatible if a newer version wrote the header.
func decodeSegmentHeader(b []byte) (h segmentHeader, err error) {
	const sum = segmentHeaderBytes - 4
	switch {
	case len(b) < segmentHeaderBytes:
		return h, invalid("the segment header is truncated to %d bytes", len(b))
	case string(b[:8]) != segmentMagic:
		return h, invalid("the file does not begin with a segment header")
	case crc32.Checksum(b[:sum], castagnoli) != binary.BigEndian.Uint32(b[sum:]):
		return h, invalid("the checksum of the segment header does not match")
	}
	if err := checkVersion(b); err != nil {
		return h, err
	}
	h.number = binary.BigEndian.Uint64(b[16:])
	h.salt = binary.BigEndian.Uint64(b[24:])
	h.epoch = msg.Epoch(binary.BigEndian.Uint64(b[32:]))
	h.first = msg.FrameNumber(binary.BigEndian.Uint64(b[40:]))
	copy(h.previous[:], b[48:64])
	h.previousEnd = int64(binary.BigEndian.Uint64(b[64:]))
	h.bytes = int64(binary.BigEndian.Uint64(b[72:]))
	h.complete = int64(binary.BigEndian.Uint64(b[80:]))
	return h, nil
}

// checkVersion checks the reader version and the log group, which all headers have at
// the same offsets. The checksum of the header has been checked before.
func checkVersion(b []byte) error {
	if reader := binary.BigEndian.Uint16(b[10:]); reader > formatVersion {
		return fmt.Errorf("%w: log format %d, this program reads up to %d: use the version of holdfast that wrote it",
			host.ErrIncompatible, reader, formatVersion)
	}
	if group := binary.BigEndian.Uint16(b[12:]); group != logGroup {
		return fmt.Errorf("%w: log group is %d, want %d", host.ErrIncompatible, group, logGroup)
	}
	return nil
}

// itemKind is the kind of an item in a segment.
type itemKind uint8

const (
	itemFrame itemKind = iota + 1
	itemSeal
	itemNext // last item: the next segment is durable
)

// itemMagic holds the first bytes of an item of each kind.
var itemMagic = [...]string{itemFrame: frameMagic, itemSeal: sealMagic, itemNext: nextMagic}

// kindOf returns the kind of the item that begins with b; 0 if there is none.
func kindOf(b []byte) itemKind {
	switch string(b[:len(frameMagic)]) {
	case frameMagic:
		return itemFrame
	case sealMagic:
		return itemSeal
	case nextMagic:
		return itemNext
	}
	return 0
}

// item is a frame header, a seal or a next item.
type item struct {
	kind     itemKind
	epoch    msg.Epoch
	number   msg.FrameNumber
	first    msg.Position
	count    uint32
	length   uint32
	hash     host.FrameHash // of the frame before the item
	checksum uint32         // of the payload
}

// saltSum returns the initial value of all checksums in a segment. The checksums of
// frames from an earlier use of the file do not match.
func saltSum(salt uint64) uint32 {
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], salt)
	return crc32.Checksum(b[:], castagnoli)
}

// appendFrameHeader appends the header of f; salt is the saltSum of the segment.
func appendFrameHeader(b []byte, f *host.Frame, salt uint32) []byte {
	return item{
		kind: itemFrame, epoch: f.Epoch, number: f.Number, first: f.First, count: f.Count,
		length: uint32(len(f.Payload)), hash: f.Previous,
		checksum: crc32.Update(salt, castagnoli, f.Payload),
	}.append(b, salt)
}

// append appends the encoded item.
func (i item) append(b []byte, salt uint32) []byte {
	start := len(b)
	b = append(b, itemMagic[i.kind]...)
	b = binary.BigEndian.AppendUint16(b, formatVersion)
	b = binary.BigEndian.AppendUint16(b, readerVersion)
	b = binary.BigEndian.AppendUint16(b, logGroup)
	b = binary.BigEndian.AppendUint16(b, 0)
	b = binary.BigEndian.AppendUint64(b, uint64(i.epoch))
	b = binary.BigEndian.AppendUint64(b, uint64(i.number))
	b = binary.BigEndian.AppendUint64(b, uint64(i.first))
	b = binary.BigEndian.AppendUint32(b, i.count)
	b = binary.BigEndian.AppendUint32(b, i.length)
	b = append(b, i.hash[:]...)
	b = binary.BigEndian.AppendUint32(b, i.checksum)
	return binary.BigEndian.AppendUint32(b, crc32.Update(salt, castagnoli, b[start:]))
}

// decodeItem decodes the item at the beginning of b. The error is errBad, or
// host.ErrIncompatible if a newer version wrote the item.
func decodeItem(b []byte, salt uint32) (i item, err error) {
	if len(b) < itemHeaderBytes {
		return i, invalid("the file ends within a frame header")
	}
	if i.kind = kindOf(b); i.kind == 0 {
		return i, invalid("there is no frame header")
	}
	const sum = itemHeaderBytes - 4
	if crc32.Update(salt, castagnoli, b[:sum]) != binary.BigEndian.Uint32(b[sum:]) {
		return i, invalid("the checksum of the frame header does not match")
	}
	if err := checkVersion(b); err != nil {
		return i, err
	}
	i.epoch = msg.Epoch(binary.BigEndian.Uint64(b[16:]))
	i.number = msg.FrameNumber(binary.BigEndian.Uint64(b[24:]))
	i.first = msg.Position(binary.BigEndian.Uint64(b[32:]))
	i.count = binary.BigEndian.Uint32(b[40:])
	i.length = binary.BigEndian.Uint32(b[44:])
	copy(i.hash[:], b[48:64])
	i.checksum = binary.BigEndian.Uint32(b[64:])
	return i, nil
}

// frame returns the frame with this header and the payload.
func (i item) frame(payload []byte) host.Frame {
	return host.Frame{
		Group: logGroup, Epoch: i.epoch, Number: i.number, First: i.first,
		Count: i.count, Previous: i.hash, Payload: payload,
	}
}
