package live

import (
	"context"
	"encoding/binary"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/replica"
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
	// cachedBytesMax is the size up to which a store keeps its records in memory. An idle store moves in each
	// compaction, and a small one is not worth a read of the log.
	cachedBytesMax = 1 << 20
	// sparesFactor times the live records is the size of the trimmed files that are used again. Until its next trim,
	// a log writes as many entries and a snapshot, and large frames leave a quarter of a file unused.
	sparesFactor = 3
)

// The first byte of a frame has flags. The rest is a piece of a batch, which is a list of
// entries: a kind, the path of a store, and a record.
const (
	frameFirst = 1 << iota // of its batch
	frameLast
)

// The kinds of entries. Release 0.9.0 knows the first two, and refuses a log with any other.
const (
	entryAppend = 1 + iota
	entryClear
	entryBegin // of a summary; its record is the size, as a varint
	entryPiece // the next bytes of that summary
)

// disk keeps all stores of a node in one log.
type disk struct {
	log         host.Log
	frameBytes  int
	slackBytes  int64
	cachedBytes int64
	pieceBytes  int

	next      host.Frame // without its payload
	last      host.Frame // the newest frame, until next has its hash
	written   int64      // bytes of all frames, from the oldest at the start
	stores    map[string]*store
	summaries map[string]bool // the paths of the stores whose summaries are being written
	found     replica.Stores  // by the start, until takeRecords
	live      int64           // bytes of the entries of all stores
	kept      place           // the log is trimmed up to here

	batch      []batchEntry // the entries that are not durable yet
	batchBytes int
	released   int64  // about the bytes that the last sync has let go of
	payload    []byte // of the frame that sync fills
}

// spareKeeper is the log of package embedded. It fills each new file with zeros, which a trimmed one does not need.
type spareKeeper interface{ KeepSpares(bytes int64) }

// batchEntry refers to its record, so that a large snapshot needs no copy before it is cut into frames.
type batchEntry struct {
	kind   byte
	path   string
	record parts
}

// parts are the bytes of one record.
type parts [][]byte

func (p parts) bytes() (size int) {
	for _, part := range p {
		size += len(part)
	}
	return size
}

// place is the start of a batch in the log.
type place struct {
	frame  msg.FrameNumber
	offset int64
}

// store counts the live records of a path.
type store struct {
	cached  []parts // all of them, unless isLarge
	isLarge bool
	summary *summary // or nil
	bytes   int64    // of their entries
	since   place
}

// openDisk becomes the writer of a log and reads its stores.
func openDisk(log host.Log) (*disk, error) {
	epoch, last, err := log.Acquire(context.Background())
	if err != nil {
		return nil, err
	}
	d := &disk{
		log: log, frameBytes: frameBytesMax, slackBytes: slackBytes, cachedBytes: cachedBytesMax, pieceBytes: pieceBytes,
		stores: map[string]*store{}, summaries: map[string]bool{},
	}
	d.next = host.Frame{Group: last.Group, Epoch: epoch, Number: last.Number + 1, First: 1}
	if last.Number > 0 {
		d.next.Previous = last.Hash()
	}
	return d, d.read()
}

// read finds the stores of the log.
func (d *disk) read() (err error) {
	all := collection{}
	d.written, err = scan(d.log, d.log.Oldest(), func(e batchEntry, batch place) {
		d.fold(e, batch)
		all.apply(e)
	})

	d.found = replica.Stores{}
	for path, s := range d.stores {
		d.abandonSummary(path, s)
		for _, record := range all[path].records {
			d.found[path] = append(d.found[path], record[0])
		}
	}
	return err
}

// fold applies an entry to its store.
func (d *disk) fold(e batchEntry, batch place) {
	s := d.stores[e.path]
	if s == nil {
		if e.kind == entryClear || e.kind == entryPiece {
			return
		}
		s = &store{since: batch}
		d.stores[e.path] = s
	}

	switch e.kind {
	case entryAppend:
		size := int64(entryCostBytes + len(e.path) + e.record.bytes())
		s.bytes, d.live = s.bytes+size, d.live+size
		if s.isLarge = s.isLarge || s.bytes > d.cachedBytes; s.isLarge {
			s.cached = nil
		} else {
			s.cached = append(s.cached, e.record)
		}
	case entryClear:
		d.abandonSummary(e.path, s)
		delete(d.stores, e.path)
		d.live -= s.bytes
	case entryBegin:
		d.abandonSummary(e.path, s)
		s.summary = &summary{since: batch, replaces: s.bytes, size: summarySize(e)}
	case entryPiece:
		if s.summary != nil {
			d.foldPiece(e.path, s, int64(e.record.bytes()))
		}
	}
}

// takeRecords returns the records that the start has found, by path, and forgets them.
func (d *disk) takeRecords() (all map[string][][]byte) {
	all, d.found = d.found, nil
	return all
}

// add adds an entry to the batch. The parts of its record must not change afterwards.
func (d *disk) add(kind byte, path string, record ...[]byte) {
	e := batchEntry{kind, path, record}
	d.queue(e)
	d.fold(e, d.end())
}

func (d *disk) queue(e batchEntry) {
	d.batch = append(d.batch, e)
	d.batchBytes += entryCostBytes + len(e.path) + e.record.bytes()
}

// end returns the place of the batch.
func (d *disk) end() place { return place{d.next.Number, d.written} }

// pendingBytes returns about the size of the entries that are not durable yet.
func (d *disk) pendingBytes() int { return d.batchBytes }

// sync makes the batch durable, whole or not at all.
func (d *disk) sync() error {
	d.released = 0
	d.addPieces()
	keep, err := d.compact()
	if err != nil {
		return err
	}
	if err := d.writeBatch(); err != nil {
		return err
	}
	d.released = max(d.released, int64(d.batchBytes))
	d.batch, d.batchBytes = nil, 0
	if keep == d.kept {
		return nil
	}
	d.kept = keep
	if log, ok := d.log.(spareKeeper); ok {
		log.KeepSpares(sparesFactor * d.live)
	}
	return d.log.Trim(keep.frame)
}

// writeBatch writes the batch as one or more frames.
func (d *disk) writeBatch() error {
	d.beginFrame(frameFirst)
	head := make([]byte, 0, 64)
	for _, e := range d.batch {
		head = appendField(append(head[:0], e.kind), e.path)
		head = binary.AppendUvarint(head, uint64(e.record.bytes()))
		if err := d.fill(head); err != nil {
			return err
		}
		for _, part := range e.record {
			if err := d.fill(part); err != nil {
				return err
			}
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
			d.beginFrame(0)
		}
		n := min(len(b), d.frameBytes-len(d.payload))
		d.payload, b = append(d.payload, b[:n]...), b[n:]
	}
	return nil
}

// beginFrame reuses the payload of the last frame. Only the next frame needs its hash, so the
// answers to a batch do not wait for that.
func (d *disk) beginFrame(flags byte) {
	if d.last.Number != 0 {
		d.next.Previous = host.AppendedHash(d.log, &d.last)
		d.last = host.Frame{}
	}
	d.payload = append(d.payload[:0], flags)
}

// writeFrame appends the payload to the log.
func (d *disk) writeFrame() error {
	f := d.next
	f.Payload = d.payload
	if err := d.log.Append(&f); err != nil {
		return err
	}
	d.last = f
	d.next.Number++
	d.written += int64(frameCostBytes + len(f.Payload))
	return nil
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
