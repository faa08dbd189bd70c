package partition

import (
	"encoding/binary"
	"fmt"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// The payload of a frame is a sequence of chunks: a number, then bytes. The number
// is four times the count of the bytes, plus one if the record continues in the
// next frame, plus two if it began in an earlier one. A record without its end was
// never durable, and readers skip it.

const (
	chunkUnfinished = 1
	chunkContinued  = 2
	chunkShift      = 2
	chunkFlagSet    = 1<<chunkShift - 1
)

// chunkHeadMax is the greatest size of a chunk's number.
const chunkHeadMax = binary.MaxVarintLen64

// appendChunk appends a whole record.
func appendChunk(b, record []byte) []byte {
	return appendPart(b, record, 0)
}

func appendPart(b, part []byte, flags uint64) []byte {
	b = binary.AppendUvarint(b, uint64(len(part))<<chunkShift|flags)
	return append(b, part...)
}

// chunkAt reads the chunk at the start of b. It returns the chunk's bytes and
// flags, and the rest of b.
func chunkAt(b []byte) (chunk []byte, flags uint64, rest []byte, err error) {
	head, n := binary.Uvarint(b)
	if n <= 0 || head>>chunkShift > uint64(len(b)-n) {
		return nil, 0, nil, fmt.Errorf("%w: a chunk is longer than the rest of its frame", host.ErrCorrupt)
	}
	end := n + int(head>>chunkShift)
	return b[n:end], head & chunkFlagSet, b[end:], nil
}

// Reader reads records from consecutive frames. The zero value begins at any
// frame, and skips a record that began before it.
type Reader struct {
	partial []byte // the beginning of a record that continues in the next frame
	begun   bool   // partial is in use
	passing bool   // skip a record that began before the first frame
	next    msg.FrameNumber
	epoch   msg.Epoch
}

// Read calls yield for each record that ends in the frame; the record is valid
// during the call. It returns the error of yield, or host.ErrCorrupt if the frame
// does not fit to the one before or its chunks do not fit together.
func (r *Reader) Read(f *host.Frame, yield func(position msg.Position, record []byte) error) error {
	if err := r.follow(f); err != nil {
		return err
	}
	position := f.First
	for rest := f.Payload; len(rest) > 0; {
		chunk, flags, after, err := chunkAt(rest)
		if err == nil {
			err = r.placed(flags, len(rest) == len(f.Payload), len(after) == 0)
		}
		if err != nil {
			return fmt.Errorf("frame %d: %w", f.Number, err)
		}
		rest = after
		if record, whole := r.join(chunk, flags); whole {
			if err := yield(position, record); err != nil {
				return err
			}
		}
		if flags&chunkUnfinished == 0 {
			position++
		}
	}
	if got := position - f.First; got != msg.Position(f.Count) {
		return fmt.Errorf("%w: frame %d has %d records, its header has %d", host.ErrCorrupt, f.Number, got, f.Count)
	}
	return nil
}

// follow checks that the frame follows the last one.
func (r *Reader) follow(f *host.Frame) error {
	first := r.next == 0
	switch {
	case !first && f.Number != r.next:
		return fmt.Errorf("%w: frame %d follows frame %d", host.ErrCorrupt, f.Number, r.next-1)
	case !first && f.Epoch < r.epoch:
		return fmt.Errorf("%w: frame %d has epoch %d, the one before %d", host.ErrCorrupt, f.Number, f.Epoch, r.epoch)
	case !first && f.Epoch > r.epoch:
		// The last writer ended, and never finished the record that it had begun.
		r.begun, r.passing = false, false
	case first && len(f.Payload) > 0:
		_, flags, _, err := chunkAt(f.Payload)
		r.passing = err == nil && flags&chunkContinued != 0
	}
	r.next, r.epoch = f.Number+1, f.Epoch
	return nil
}

// placed checks the place of a chunk: a record that continues in the next frame is
// the last chunk of its own frame and the first of the next.
func (r *Reader) placed(flags uint64, first, last bool) error {
	continued, unfinished := flags&chunkContinued != 0, flags&chunkUnfinished != 0
	switch {
	case unfinished && !last:
		return fmt.Errorf("%w: a record that continues in the next frame is not the last in this one", host.ErrCorrupt)
	case continued && !(first && (r.begun || r.passing)):
		return fmt.Errorf("%w: a record continues that did not begin", host.ErrCorrupt)
	case !continued && (r.begun || r.passing):
		return fmt.Errorf("%w: a record that began does not continue", host.ErrCorrupt)
	}
	return nil
}

// join adds a chunk to its record. Whole reports whether the record is complete.
func (r *Reader) join(chunk []byte, flags uint64) (record []byte, whole bool) {
	continued, unfinished := flags&chunkContinued != 0, flags&chunkUnfinished != 0
	switch {
	case r.passing:
		r.passing = unfinished
		return nil, false
	case !continued && !unfinished:
		return chunk, true
	case !continued:
		r.partial = r.partial[:0]
	}
	r.partial, r.begun = append(r.partial, chunk...), unfinished
	return r.partial, !unfinished
}
