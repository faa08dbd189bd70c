package lsm

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/holdfast-io/holdfast/internal/base/sorting"
)

const (
	// A search for garbage reads sampleBytes of live rows in each of about samplesMax ranges: 128 MiB in all.
	sampleBytes = 4 << 20
	samplesMax  = 32
	// garbagePart is the part of a sample, a quarter, from which garbage is worth a compaction.
	garbagePart = 4
	// pieceBytes is compacted between two publications. The old files stay that long, in the reserve of the disk.
	pieceBytes = 64 << 20

	// Pebble deletes files in the background, once no read uses them. The chores free those that take longer.
	cleanPause     = 10 * time.Millisecond
	cleanPausesMax = 200
)

// Compact frees the room of deleted and replaced rows, and returns the bytes of the files before and after.
// It rewrites only ranges with much garbage. It may run beside Write and Publish.
// Publish has to make the writer of the store call Publish, and wait for that.
func (s *store) Compact(ctx context.Context, publish func() error) (before, after int64, err error) {
	return s.measure(ctx, publish, func(ctx context.Context) error {
		defer s.separation.pause()()
		if err := s.compactPieces(ctx, false, publish); err != nil || !s.hasDeadValues(garbagePart) {
			return err
		}
		return s.compactPieces(ctx, true, publish) // any table may refer to the files that have them
	})
}

// compactPieces rewrites the ranges with much garbage, or all.
func (s *store) compactPieces(ctx context.Context, all bool, publish func() error) error {
	pieces, err := s.choosePieces(ctx, all)
	if err != nil {
		return fmt.Errorf("search for deleted rows: %w", err)
	}
	if len(pieces) > 0 && s.db.Metrics().Snapshots.Count > 0 {
		runtime.GC() // a snapshot keeps its rows until it is collected
		sleep(ctx, cleanPause, nil)
	}
	for _, piece := range pieces {
		if err := s.rewriteAndPublish(ctx, piece, publish); err != nil {
			return err
		}
	}
	return nil
}

// measure publishes, and calls work with a context that ends at Close. It returns the bytes of the files before and after.
func (s *store) measure(ctx context.Context, publish func() error, work func(context.Context) error) (before, after int64, err error) {
	if err := s.enterToWrite(); err != nil {
		return 0, 0, err
	}
	defer s.users.Done()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.closing, cancel)()
	signal(s.begun)
	before = s.count().FileBytes
	if err := publish(); err != nil {
		return 0, 0, err
	}
	before = max(before, s.count().FileBytes)
	if err := work(ctx); err != nil {
		return 0, 0, err
	}
	return before, s.count().FileBytes, nil
}

func (s *store) rewriteAndPublish(ctx context.Context, piece span, publish func() error) error {
	if err := s.rewrite(ctx, piece); err != nil {
		return fmt.Errorf("compact rows: %w", err)
	}
	return publish()
}

// choosePieces returns the ranges to rewrite.
func (s *store) choosePieces(ctx context.Context, all bool) (pieces []span, err error) {
	levels, err := s.db.SSTables()
	tables := slices.Concat(levels...)
	if err != nil || len(tables) == 0 {
		return nil, err
	}

	sorting.Slice(tables, func(a, b pebble.SSTableInfo) int { return bytes.Compare(a.Smallest.UserKey, b.Smallest.UserKey) })
	whole := span{from: string(tables[0].Smallest.UserKey)}
	total := uint64(0)
	for i := range tables {
		whole.before = max(whole.before, string(tables[i].Largest.UserKey)+"\x00")
		total += weightOf(&tables[i])
	}
	if all {
		return whole.divide(tables, pieceBytes), nil
	}

	for _, part := range whole.divide(tables, max(total/samplesMax, sampleBytes)) {
		wasteful, err := s.isWasteful(part)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		if wasteful {
			pieces = append(pieces, part.divide(tables, pieceBytes)...)
		}
	}
	return pieces, nil
}

// divide cuts a range into parts of about a size, at the first keys of tables. These are in the order of those keys.
func (p span) divide(tables []pebble.SSTableInfo, partBytes uint64) (parts []span) {
	var size uint64
	for i := range tables {
		first := string(tables[i].Smallest.UserKey)
		if first < p.from || first >= p.before {
			continue
		}
		if size >= partBytes && first > p.from {
			parts = append(parts, span{p.from, first})
			p.from = first
			size = 0
		}
		size += weightOf(&tables[i])
	}
	return append(parts, p)
}

// isWasteful compares the first rows of a range with the bytes that a scan passes to find them.
func (s *store) isWasteful(p span) (bool, error) {
	var live, passed uint64
	err := (&view{s, s.db}).iterate(&pebble.IterOptions{UpperBound: []byte(p.before)}, func(it *pebble.Iterator) {
		for ok := it.SeekGE([]byte(p.from)); ok; ok = live < sampleBytes && it.Next() {
			live += uint64(len(it.Key()) + len(it.Value()))
		}
		if it.Valid() {
			p.before = string(it.Key()) + "\x00"
		}
		stats := it.Stats().InternalStats
		passed = stats.KeyBytes + stats.ValueBytes + stats.SeparatedPointValue.ValueBytes
	})
	if err != nil {
		return false, err
	}

	// A scan does not count the rows that a file has kept for a snapshot.
	levels, err := s.db.SSTables(pebble.WithProperties(), pebble.WithKeyRangeFilter([]byte(p.from), []byte(p.before)))
	for _, t := range slices.Concat(levels...) {
		passed += t.Properties.SnapshotPinnedKeySize + t.Properties.SnapshotPinnedValueSize
	}
	return passed >= live+max(passed/garbagePart, sweepBytesMin), err
}

// rewrite compacts a range, and waits until Pebble has dropped the old files.
func (s *store) rewrite(ctx context.Context, p span) error {
	s.snapshots.closeEnded()
	from, before := []byte(p.from), []byte(p.before)

	// Pebble rewrites a file of the last level only if a newer one overlaps it, but a snapshot may have kept garbage
	// there. Deleting range keys makes such an overlap. It changes no row, because rows are point keys.
	if err := s.db.RangeKeyDelete(from, before, pebble.NoSync); err != nil {
		return err
	}
	if err := s.db.Compact(ctx, from, before, false); err != nil {
		return err
	}

	for range cleanPausesMax {
		m := s.db.Metrics()
		if m.Table.ObsoleteCount+m.Table.ZombieCount == 0 && m.BlobFiles.ObsoleteCount+m.BlobFiles.ZombieCount == 0 {
			break
		}
		sleep(ctx, cleanPause, nil)
	}
	return ctx.Err()
}
