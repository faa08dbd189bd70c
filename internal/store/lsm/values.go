package lsm

import (
	"strings"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
)

// This file lets Pebble keep large values in files of their own, which most compactions leave alone (docs/design/ended-runs.md#blob-files).

const (
	// apartBytesMin is the size of the smallest value in such a file. For smaller ones, the second read costs more
	// than the compactions save.
	apartBytesMin = 1 << 10
	// hugeBytesMin is the size from which a value goes there even if it is soon replaced. A table's block holds a whole
	// value, and each read and compaction holds a block of each layer: ten layers of the largest values take 80 MiB.
	hugeBytesMin = 256 << 10
	// apartDepthMax bounds the files that have the values of neighbouring rows. Beyond it, a compaction merges them.
	// The manifest lists them for each table, and a purge needs about their room once more.
	apartDepthMax = 100
	// The bound is wastefulDepthMax while the wastefulPart of the store is dead values. A copy leaves dead values
	// behind until all other tables of their file have followed, so a stricter rule would keep itself going.
	wastefulDepthMax = 25
	wastefulPart     = 3
	// leadBytesMax bounds separation.lead, so that the store follows a change of its work after a few flushes.
	leadBytesMax = 64 << 20
)

func isValueFile(name string) bool { return strings.HasSuffix(name, ".blob") }

// separation decides which values flushes and compactions keep apart: all large ones, or only the huge ones. During a
// pause, they move the values that they meet back into the tables.
type separation struct {
	allowed bool // a scan needs no request to another machine for each value
	// lead is the size of the large values of history that were written lately, less that of other large values.
	// Pebble goes by size alone, and values that are soon replaced would fill the files with garbage.
	lead     atomic.Int64
	wasteful atomic.Bool // the files have so many dead values that compactions copy the live ones sooner
	paused   atomic.Int32
}

// note counts the changes of a write.
func (s *separation) note(changes []rows.Change) {
	lead := int(s.lead.Load())
	for _, c := range changes {
		switch {
		case len(c.Value) < apartBytesMin:
		case c.History:
			lead += len(c.Value)
		default:
			lead -= len(c.Value) / otherWeight
		}
	}
	s.lead.Store(int64(clamp(lead, -leadBytesMax, leadBytesMax)))
}

// otherWeight is about the factor by which a flush shrinks other values, by compressing them and by dropping those that
// are replaced already.
const otherWeight = 4

// pause serves a caller who needs dead values gone: a file keeps them until no table refers to that file.
func (s *separation) pause() (resume func()) {
	s.paused.Add(1)
	return func() { s.paused.Add(-1) }
}

func (s *separation) policy() pebble.ValueSeparationPolicy {
	policy := pebble.ValueSeparationPolicy{
		Enabled:               s.allowed && s.paused.Load() == 0,
		MinimumSize:           apartBytesMin,
		MaxBlobReferenceDepth: apartDepthMax,
		// Pebble must not rewrite a file of values without a table: a failed read there leaks open files.
		TargetGarbageRatio: 1,
	}
	if s.lead.Load() <= 0 {
		policy.MinimumSize = hugeBytesMin
	}
	if s.wasteful.Load() {
		policy.MaxBlobReferenceDepth = wastefulDepthMax
	}
	return policy
}

// hasDeadValues reports whether the values to which no table refers make up a part of the store.
func (s *store) hasDeadValues(part uint64) bool {
	files := s.db.Metrics().BlobFiles
	all := max(files.ValueSize, uint64(s.count().FileBytes))
	return files.ValueSize >= files.ReferencedValueSize+max(all/part, sweepBytesMin)
}

// weightOf returns about the bytes of a table with its values. Pebble counts both when it cuts tables, but does not
// report the latter.
func weightOf(t *pebble.SSTableInfo) uint64 {
	if len(t.GetBlobReferenceFiles()) > 0 {
		return max(t.Size, fileBytesMax/2)
	}
	return t.Size
}

// valueWriter writes a file of values. Pebble panics if the end of such a file fails, so the error goes to all tables
// that are being written instead. The one that refers to the file is among them, because Pebble ends it later.
type valueWriter struct{ *writer }

// Write implements vfs.File.
func (w valueWriter) Write(p []byte) (int, error) {
	_, _ = w.writer.Write(p) // Sync finds the error
	return len(p), nil
}

// Sync implements vfs.File.
func (w valueWriter) Sync() error {
	if err := w.writer.Sync(); err != nil {
		w.disk.lostValues.Store(&err)
	}
	return nil
}

// SyncData implements vfs.File.
func (w valueWriter) SyncData() error { return w.Sync() }
