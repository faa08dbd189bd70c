package live

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

const (
	// frameBytesMax is the largest payload of a frame. A larger batch takes several frames.
	frameBytesMax = 4 << 20
	// slackBytes is the size of dead records that is never worth a compaction: a start reads
	// it in milliseconds.
	slackBytes = 16 << 20
	// frameCostBytes is about the size of a frame without its payload.
	frameCostBytes = 64
	// startCostBytes counts for each epoch, which begins new files. Otherwise a quiet node would keep those of all its starts.
	startCostBytes = slackBytes / 2
	// entryCostBytes is about the size of an entry without its path and record.
	entryCostBytes = 4
)

// The first byte of a frame has flags. The rest is a piece of a batch, which is a list of
// entries: a kind, the path of a store, and a record.
const (
	frameFirst = 1 << iota // of its batch
	frameLast
)

// The kinds of entries.
const (
	entryAppend = 1 + iota
	entryClear
)

// disk keeps all stores of a node in one log.
type disk struct {
	log        host.Log
	frameBytes int
	slackBytes int64

	next    host.Frame // without its payload
	written int64      // bytes of all frames, from the oldest at the start
	stores  map[string]*store
	live    int64 // bytes of the entries of all stores
	kept    place // the log is trimmed up to here

	batch      []batchEntry // the entries that are not durable yet
	batchBytes int
	payload    []byte // of the frame that sync fills
}

// batchEntry refers to its record, so that a large snapshot needs no copy before it is cut into frames.
type batchEntry struct {
	kind   byte
	path   string
	record []byte
}

// place is the start of a batch in the log.
type place struct {
	frame  msg.FrameNumber
	offset int64
}

// store has the live records of a path. They stay in memory for compaction, because a log
// cannot be read once it is written.
type store struct {
	records [][]byte
	bytes   int64 // of their entries
	since   place
}

// openDisk becomes the writer of a log and reads its stores.
func openDisk(log host.Log) (*disk, error) {
	epoch, last, err := log.Acquire(context.Background())
	if err != nil {
		return nil, err
	}
	d := &disk{log: log, frameBytes: frameBytesMax, slackBytes: slackBytes, stores: map[string]*store{}}
	d.next = host.Frame{Group: last.Group, Epoch: epoch, Number: last.Number + 1, First: 1}
	if last.Number > 0 {
		d.next.Previous = last.Hash()
	}
	return d, d.read()
}

// read applies the whole batches of the log. A crash may have taken the end of a batch, and
// a trim its start.
func (d *disk) read() error {
	var batch []byte
	var start place
	var epoch msg.Epoch
	for f, err := range d.log.Frames(d.log.Oldest()) {
		if err != nil {
			return err
		}
		if f.Count != 0 || len(f.Payload) == 0 || f.Payload[0] > frameFirst|frameLast {
			return fmt.Errorf("read frame %d: %w: it is not from a replica's log", f.Number, host.ErrIncompatible)
		}
		if epoch != 0 && f.Epoch != epoch {
			d.written += startCostBytes
		}
		epoch = f.Epoch
		if f.Payload[0]&frameFirst != 0 {
			batch, start = batch[:0], place{f.Number, d.written}
		}
		batch = append(batch, f.Payload[1:]...)
		d.written += int64(frameCostBytes + len(f.Payload))
		if f.Payload[0]&frameLast != 0 && start.frame != 0 && !d.apply(batch, start) {
			return fmt.Errorf("read frame %d: %w: it has an entry of an unknown form", f.Number, host.ErrIncompatible)
		}
	}
	return nil
}

// apply applies a batch to the stores, and reports whether it is well-formed.
func (d *disk) apply(batch []byte, start place) bool {
	for len(batch) > 0 {
		path, record, rest, ok := cutEntry(batch)
		if !ok {
			return false
		}
		d.fold(batch[0], string(path), bytes.Clone(record), start)
		batch = rest
	}
	return true
}

// fold applies an entry to its store, which keeps the record.
func (d *disk) fold(kind byte, path string, record []byte, batch place) {
	switch s := d.stores[path]; {
	case kind == entryAppend:
		if s == nil {
			s = &store{since: batch}
			d.stores[path] = s
		}
		size := int64(entryCostBytes + len(path) + len(record))
		s.records, s.bytes, d.live = append(s.records, record), s.bytes+size, d.live+size
	case s != nil:
		delete(d.stores, path)
		d.live -= s.bytes
	}
}

// records returns the records of all stores, by path.
func (d *disk) records() map[string][][]byte {
	all := map[string][][]byte{}
	for path, s := range d.stores {
		all[path] = s.records
	}
	return all
}

// add adds an entry to the batch. The record must not change afterwards.
func (d *disk) add(kind byte, path string, record []byte) {
	d.queue(kind, path, record)
	d.fold(kind, path, record, d.end())
}

func (d *disk) queue(kind byte, path string, record []byte) {
	d.batch = append(d.batch, batchEntry{kind, path, record})
	d.batchBytes += entryCostBytes + len(path) + len(record)
}

// end returns the place of the batch.
func (d *disk) end() place { return place{d.next.Number, d.written} }

// pendingBytes returns about the size of the entries that are not durable yet.
func (d *disk) pendingBytes() int { return d.batchBytes }

// sync makes the batch durable, whole or not at all.
func (d *disk) sync() error {
	keep := d.compact()
	if err := d.writeBatch(); err != nil {
		return err
	}
	d.batch, d.batchBytes = nil, 0
	if keep == d.kept {
		return nil
	}
	d.kept = keep
	return d.log.Trim(keep.frame)
}

// writeBatch writes the batch as one or more frames.
func (d *disk) writeBatch() error {
	d.payload = append(d.payload[:0], frameFirst)
	head := make([]byte, 0, 64)
	for _, e := range d.batch {
		head = appendField(append(head[:0], e.kind), e.path)
		head = binary.AppendUvarint(head, uint64(len(e.record)))
		if err := d.fill(head); err != nil {
			return err
		}
		if err := d.fill(e.record); err != nil {
			return err
		}
	}

	d.payload[0] |= frameLast
	return d.writeFrame()
}

// fill adds bytes to the payload. It writes a full frame only when more bytes follow, because the last
// frame of a batch needs its flag.
func (d *disk) fill(b []byte) error {
	for len(b) > 0 {
		if len(d.payload) == d.frameBytes {
			if err := d.writeFrame(); err != nil {
				return err
			}
		}
		n := min(len(b), d.frameBytes-len(d.payload))
		d.payload, b = append(d.payload, b[:n]...), b[n:]
	}
	return nil
}

// writeFrame appends the payload to the log, and begins the next one without flags.
func (d *disk) writeFrame() error {
	f := d.next
	f.Payload = d.payload
	if err := d.log.Append(&f); err != nil {
		return err
	}
	d.next.Number, d.next.Previous = f.Number+1, host.AppendedHash(d.log, &f)
	d.written += int64(frameCostBytes + len(f.Payload))
	d.payload = append(d.payload[:0], 0)
	return nil
}

// compact returns the place from which the log is needed after this batch. If more than half
// of the log is dead, it first adds the stores from its older part to the batch.
func (d *disk) compact() place {
	limit := 2*d.live + d.slackBytes
	if d.written-d.kept.offset <= limit {
		return d.kept
	}
	keep := d.end()
	for path, s := range d.stores {
		if d.written-s.since.offset > limit/4*3 {
			d.restate(path, s)
		}
		if s.since.frame < keep.frame {
			keep = s.since
		}
	}
	return keep
}

// cutEntry splits the first entry from a list that is not empty.
func cutEntry(list []byte) (path, record, rest []byte, ok bool) {
	path, rest, _ = cutField(list[1:])
	record, rest, ok = cutField(rest)
	return path, record, rest, ok && (list[0] == entryAppend || list[0] == entryClear)
}

// appendField appends a length and as many bytes.
func appendField[T string | []byte](b []byte, field T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(field))), field...)
}

// cutField is the inverse of appendField.
func cutField(b []byte) (field, rest []byte, ok bool) {
	length, n := binary.Uvarint(b)
	if n <= 0 || length > uint64(len(b)-n) {
		return nil, nil, false
	}
	end := n + int(length)
	return b[n:end:end], b[end:], true
}

// reuse empties a buffer. It gives up one that a rare large value has grown.
func reuse(buffer []byte) []byte {
	if cap(buffer) > 2*frameBytesMax {
		return nil
	}
	return buffer[:0]
}
