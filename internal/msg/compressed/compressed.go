// Package compressed makes the stored form of large records. A turn of a workflow has one value several times: as the
// result of a step, in the outline of the next one, and as the input of its task. See docs/design/log.md#compression.
//
// A compressed record has the fields 1 to 4 of its record, which backups and recovery read first. Then comes field 60,
// with all other fields as one block of Snappy. The field is critical, so no older reader takes it for a whole record.
//
// The row of an ended run takes the same form, without the first four fields
// (docs/design/ended-runs.md#an-ended-run-is-one-compressed-value).
//
// Invariants:
//
//  1. Expand returns the bytes that Compress got, and any other record as it is.
//  2. Compress returns only results that are shorter than their record.
//  3. Expand needs memory in proportion to its input, even if that names a larger size.
//
// The caller knows whether the data has msg.FormatFacts, which a compressed record needs.
package compressed

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/golang/snappy"

	"github.com/holdfast-io/holdfast/internal/msg"
)

const (
	// recordBytesMin is the size from which a record is compressed. Smaller ones save too little for their time.
	recordBytesMin = 1 << 10
	// recordBytesMax bounds the time for which a record holds up its loop, to about a millisecond.
	recordBytesMax = 1 << 20
	// savingMin is the part of a record that compression has to save, or recovery would pay for nothing.
	savingMin = 8
	// ratioMax is above the best ratio of Snappy, which needs three bytes for 64.
	ratioMax = 22
)

// The tags of the wire format: the number of a field, and three bits for its type.
const (
	tagKind      = 1 << 3
	tagPartition = 2 << 3
	tagIndex     = 3 << 3
	tagTime      = 4<<3 | 1
	tagBlock     = 60<<3 | 2
)

// blockHeadBytes is the room for the tag and the length of a block.
const blockHeadBytes = 2 + binary.MaxVarintLen32

// Compress returns the compressed form of an encoded record, in the memory of buffer. If it reports false, the record
// is to be stored as it is, and the result is only memory for the next call.
func Compress(buffer, record []byte) (stored []byte, ok bool) {
	if len(record) < recordBytesMin || len(record) > recordBytesMax {
		return buffer, false
	}
	head := headBytes(record)
	room := head + blockHeadBytes
	buffer = slices.Grow(buffer[:0], room+snappy.MaxEncodedLen(len(record)))
	block := snappy.Encode(buffer[room:cap(buffer)], record[head:])
	stored = binary.AppendUvarint(append(buffer, record[:head]...), tagBlock)
	stored = append(binary.AppendUvarint(stored, uint64(len(block))), block...)
	return stored, len(stored) <= len(record)-len(record)/savingMin
}

// Expand returns the encoded record of a stored one. Its errors wrap msg.ErrMalformed.
func Expand(stored []byte) (record []byte, err error) {
	head := headBytes(stored)
	tag, tagBytes := binary.Uvarint(stored[head:])
	if tag != tagBlock {
		return stored, nil
	}

	rest := stored[head+tagBytes:]
	length, lengthBytes := binary.Uvarint(rest)
	if lengthBytes <= 0 || length != uint64(len(rest)-lengthBytes) {
		return nil, fmt.Errorf("%w: the block of a compressed record does not end with the record", msg.ErrMalformed)
	}

	// The size is checked before it is allocated, so that a malformed record cannot exhaust the memory.
	block := rest[lengthBytes:]
	size, err := snappy.DecodedLen(block)
	if err != nil || size/ratioMax > len(block) {
		return nil, fmt.Errorf("%w: a compressed record of %d bytes names an impossible size", msg.ErrMalformed, len(stored))
	}

	record = make([]byte, head+size)
	copy(record, stored[:head])
	if _, err := snappy.Decode(record[head:], block); err != nil {
		return nil, fmt.Errorf("%w: expand a record: %w", msg.ErrMalformed, err)
	}
	return record, nil
}

// Decode is msg.DecodeRecord for a record that may be compressed.
func Decode(stored []byte) (*msg.Record, error) {
	record, err := Expand(stored)
	if err != nil {
		return nil, err
	}
	return msg.DecodeRecord(record)
}

// headBytes returns the length of the fields 1 to 4, each of which may be absent.
func headBytes(record []byte) (size int) {
	for _, tag := range [...]byte{tagKind, tagPartition, tagIndex} {
		if size == len(record) || record[size] != tag {
			continue
		}
		_, valueBytes := binary.Uvarint(record[size+1:])
		if valueBytes <= 0 {
			return size
		}
		size += 1 + valueBytes
	}
	const timeBytes = 1 + 8
	if len(record)-size >= timeBytes && record[size] == tagTime {
		size += timeBytes
	}
	return size
}
