package live

// A summary is a record that says no more than the earlier records of its store, such as a snapshot of a log. So the
// node need not wait for a large one: its pieces go into later batches, and the earlier records count until the last
// piece is durable (docs/design/replica-package.md#snapshots-are-written-in-pieces-and-not-kept).

import (
	"encoding/binary"
	"slices"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/internal/shared"
)

const (
	// pieceBytes is the least part of a summary in one batch. It takes about as long as the entries of a busy batch.
	pieceBytes = 1 << 20
	// pieceFactor times the rest of a batch is the size of its piece, if that is more. A summary is then complete long
	// before its store has grown by as much.
	pieceFactor = 4
)

// summary is an incomplete summary.
type summary struct {
	since     place
	replaces  int64 // bytes of the store before it
	size      int64
	done      int64 // bytes of its pieces so far
	unwritten parts // nil during a start
}

// write adds the writes of a step to the batch.
func (d *disk) write(writes []replica.Write) {
	for i := 0; i < len(writes); i++ {
		switch w := writes[i]; {
		case !w.Clear:
			d.add(entryAppend, w.Path, w.Parts...)
		case i+1 < len(writes) && isSummary(writes[i+1]):
			i++
			d.summarize(w.Path, writes[i].Parts)
		default:
			d.add(entryClear, w.Path)
		}
	}
}

func isSummary(w replica.Write) bool {
	_, ok := w.Value.(shared.Summary)
	return ok
}

// summarize begins to replace the records of a store. A summary that fits in a frame replaces them at once.
func (d *disk) summarize(path string, record parts) {
	s := d.stores[path]
	if s == nil || record.bytes() <= d.frameBytes {
		d.add(entryClear, path)
		d.add(entryAppend, path, record...)
		return
	}

	// If each summary gave way to the next, the store might never shrink.
	d.finishSummary(path)
	d.add(entryBegin, path, binary.AppendUvarint(nil, uint64(record.bytes())))
	s.summary.unwritten = slices.Clone(record)
	d.summaries[path] = true
}

// hasSummaries reports whether a sync has work even without a batch.
func (d *disk) hasSummaries() bool { return len(d.summaries) > 0 }

// addPieces adds the next piece of each summary to the batch.
func (d *disk) addPieces() {
	size := max(d.pieceBytes, pieceFactor*d.batchBytes)
	for path := range d.summaries {
		d.addPiece(path, size)
	}
}

// finishSummary adds the rest of a store's summary to the batch, if it has one.
func (d *disk) finishSummary(path string) {
	if d.summaries[path] {
		d.addPiece(path, d.stores[path].summary.unwritten.bytes())
	}
}

func (d *disk) addPiece(path string, size int) {
	rest := &d.stores[path].summary.unwritten
	var piece parts
	for size > 0 && len(*rest) > 0 {
		part := (*rest)[0]
		n := min(size, len(part))
		piece, size = append(piece, part[:n]), size-n
		if (*rest)[0] = part[n:]; n == len(part) {
			*rest = (*rest)[1:]
		}
	}
	d.add(entryPiece, path, piece...)
}

// foldPiece counts a piece as live. The last one makes the earlier records dead.
func (d *disk) foldPiece(path string, s *store, size int64) {
	sum := s.summary
	sum.done, d.live = sum.done+size, d.live+size
	if sum.done < sum.size {
		return
	}

	s.bytes, d.live = s.bytes+sum.done-sum.replaces, d.live-sum.replaces
	s.since, s.summary = sum.since, nil
	s.cached, s.isLarge = nil, true
	d.released = sum.size
	delete(d.summaries, path)
}

// abandonSummary makes the pieces of an incomplete summary dead.
func (d *disk) abandonSummary(path string, s *store) {
	if s.summary != nil {
		d.live -= s.summary.done
		s.summary = nil
		delete(d.summaries, path)
	}
}

// summarySize returns the size that an entry of the kind entryBegin announces.
func summarySize(e batchEntry) int64 {
	size, _ := binary.Uvarint(e.record[0])
	return int64(size)
}
