package live

import (
	"encoding/binary"
	"fmt"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// reservedBytesMax bounds the memory that a record gets before its bytes are read.
const reservedBytesMax = 1 << 30

// scan visits the entries of the whole batches from a frame on, and returns the size of the frames. A crash may have
// taken the end of a batch, and a trim its start.
func scan(log host.Log, from msg.FrameNumber, visit func(e batchEntry, batch place)) (size int64, _ error) {
	var batch batchReader
	var start place
	var epoch msg.Epoch
	for f, err := range log.Frames(from) {
		if err != nil {
			return 0, err
		}
		if f.Count != 0 || len(f.Payload) == 0 || f.Payload[0] > frameFirst|frameLast {
			return 0, fmt.Errorf("read frame %d: %w: it is not from a replica's log", f.Number, host.ErrIncompatible)
		}

		if epoch != 0 && f.Epoch != epoch {
			size += startCostBytes
		}
		epoch = f.Epoch
		if f.Payload[0]&frameFirst != 0 {
			batch, start = batchReader{}, place{f.Number, size}
		}
		size += int64(frameCostBytes + len(f.Payload))
		if start.frame == 0 {
			continue
		}

		batch.read(f.Payload[1:])
		if f.Payload[0]&frameLast == 0 {
			continue
		}
		if !batch.isWhole() {
			return 0, fmt.Errorf("read frame %d: %w: it has an entry of an unknown form", f.Number, host.ErrIncompatible)
		}
		for _, e := range batch.entries {
			visit(e, start)
		}
	}
	return size, nil
}

// batchReader joins the frames of a batch. It copies each record once, into memory of its size, so a large
// snapshot needs no buffer beside it.
type batchReader struct {
	entries []batchEntry // each record has one part
	head    []byte       // the incomplete kind, path and length of the next entry
	missing uint64       // bytes of the last record
	unknown bool         // an entry has an unknown kind
}

// read takes the next bytes of the batch.
func (r *batchReader) read(b []byte) {
	for len(b) > 0 && !r.unknown {
		if r.missing == 0 {
			r.head, b = append(r.head, b[0]), b[1:]
			r.beginEntry()
			continue
		}

		n := min(uint64(len(b)), r.missing)
		record := &r.entries[len(r.entries)-1].record[0]
		*record, b = append(*record, b[:n]...), b[n:]
		r.missing -= n
	}
}

// beginEntry adds an entry if its head is complete.
func (r *batchReader) beginEntry() {
	kind := r.head[0]
	r.unknown = kind < entryAppend || kind > entryPiece
	path, rest, _ := cutField(r.head[1:])
	if length, n := binary.Uvarint(rest); n > 0 {
		r.entries = append(r.entries, batchEntry{kind, string(path), parts{make([]byte, 0, min(length, reservedBytesMax))}})
		r.head, r.missing = r.head[:0], length
	}
}

// isWhole reports whether the bytes so far are a list of entries.
func (r *batchReader) isWhole() bool { return len(r.head) == 0 && r.missing == 0 }

// collection has the records that some entries leave in their stores.
type collection map[string]*content

type content struct {
	records []parts

	// These describe an incomplete summary.
	summary  []byte
	missing  int64
	replaces int // the first records
}

// apply applies an entry. It skips a piece without a beginning, which only a dead summary can have lost to a trim.
func (all collection) apply(e batchEntry) {
	c := all[e.path]
	if c == nil {
		c = &content{}
		all[e.path] = c
	}

	switch {
	case e.kind == entryAppend:
		c.records = append(c.records, e.record)
	case e.kind == entryClear:
		delete(all, e.path)
	case e.kind == entryBegin:
		c.missing, c.replaces = summarySize(e), len(c.records)
		c.summary = make([]byte, 0, min(uint64(c.missing), reservedBytesMax))
	case c.summary != nil:
		for _, part := range e.record {
			c.summary = append(c.summary, part...)
		}
		if c.missing -= int64(e.record.bytes()); c.missing <= 0 {
			*c = content{records: append([]parts{{c.summary}}, c.records[c.replaces:]...)}
		}
	}
}
