package lsm

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
)

func (r *rig) wantError(what string, got, want error) {
	r.Helper()
	if !errors.Is(got, want) {
		r.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

// flood writes 2 MB in the background, and returns the result.
func (r *rig) flood() <-chan error {
	result := make(chan error, 1)
	go func() {
		var err error
		for i := 0; i < 100 && err == nil; i++ {
			changes := []rows.Change{{Key: key(i), Value: r.noise(20_000)}}
			err = errors.Join(r.Write(changes), r.model.Write(changes))
		}
		result <- err
	}()
	return result
}

func TestFullDiskFailsPublishAndStopsWritesUntilThereIsRoom(t *testing.T) {
	for _, step := range []string{"create", "write", "sync"} {
		inBubble(t, nil, func(r *rig) {
			r.fill(100, 100)
			r.files.failAt(step, host.ErrFull)
			r.write(rows.Change{Key: "a", Value: []byte("b")})
			for range 20 {
				r.wantError("publish", r.publish(), host.ErrFull)
			}
			r.files.takeSteps()
			result := r.flood()
			time.Sleep(time.Minute)
			if s := r.shared.Stats(); len(result) > 0 || s.MemtableBytes > 4*memtableBytesMin {
				r.Fatalf("writes go on, with %d bytes of memtables", s.MemtableBytes)
			}
			if attempts := r.files.takeSteps()["create"]; attempts > 10 {
				r.Fatalf("got %d flushes in a minute, want pauses", attempts)
			}
			r.wantError("fault", r.shared.Fault(), host.ErrFull)

			r.files.setFail(nil)
			r.must(<-result)
			r.must(r.publish())
			r.must(r.shared.Fault())
			if wait := r.shared.Stats().WriteWait; wait < time.Minute {
				r.Fatalf("writes have waited for %v, want a minute", wait)
			}
			r.must(r.open())
			r.check()
		})
	}
}

func TestCloseEndsCallsThatWait(t *testing.T) {
	inBubble(t, nil, func(r *rig) {
		r.fill(100, 100)
		snapshot, scanned, resume := r.Snapshot(), make(chan error), make(chan struct{})
		go func() { scanned <- snapshot.Scan("", lastKey, func(_, _ []byte) bool { <-resume; return true }) }()
		func() {
			defer func() { _ = recover() }()
			r.Scan("", lastKey, func(_, _ []byte) bool { panic("in yield") })
		}()
		r.files.failAt("write", host.ErrFull)
		written := r.flood()
		time.Sleep(time.Minute)
		before := r.shared.Stats()

		r.must(r.Close())
		close(resume)
		r.wantError("waiting write", <-written, fs.ErrClosed)
		r.wantError("waiting scan", <-scanned, fs.ErrClosed)
		r.wantError("write", r.Write(nil), fs.ErrClosed)
		r.wantError("publish", r.publish(), fs.ErrClosed)
		for _, reader := range []rows.Reader{r.Store, snapshot, r.Snapshot()} {
			_, _, err := reader.Get(key(1))
			r.wantError("get", err, fs.ErrClosed)
			r.wantError("scan", reader.Scan("", "", nil), fs.ErrClosed)
		}
		r.must(r.shared.Fault())
		r.must(r.shared.Close())
		if s := r.shared.Stats(); s.BatchBytes != before.BatchBytes || s.FlushedBytes != before.FlushedBytes || s.Files != 0 {
			r.Fatalf("got %+v after %+v, want the same counters and no files", s, before)
		}
	})
}

func TestCloseRemovesOnlyFilesThatNoManifestMayName(t *testing.T) {
	for _, step := range []string{"", "publish", "published"} {
		inBubble(t, nil, func(r *rig) {
			r.fill(100, 100)
			r.files.failAt(step, errInjected)
			r.write(rows.Change{Key: key(1)})
			_ = r.publish()
			published := r.model.Copy()
			r.files.setFail(nil)
			r.must(<-r.flood())
			r.settle()
			r.must(r.Close())
			if got := r.stored(); got != 2 {
				r.Fatalf("failing at %q: got %d files, want those of two publications", step, got)
			}
			if step != "publish" {
				r.must(r.open())
				r.must(r.compare(r.Store, published, "", lastKey))
			}
		})
	}
}

func TestIdleStoreFreesTheInputsOfCompactionsAndThenRests(t *testing.T) {
	inBubble(t, nil, func(r *rig) {
		for range level0DepthCompact / 2 { // the last one starts a compaction
			r.fill(500, 1000)
		}
		published := r.model.Copy()
		r.write(rows.Change{Key: key(1)})
		r.settle()
		if s, m := r.shared.Stats(), r.manifest(); s.FileBytes > 600_000 || r.stored() != len(m.Files) || m.Checkpoints[0].Start != r.index {
			r.Fatalf("got %d files with %d bytes at %v, want one copy of the rows", r.stored(), s.FileBytes, m.Checkpoints)
		}
		r.files.takeSteps()
		r.settle()
		r.must(r.open())
		r.settle()
		if steps := r.files.takeSteps(); len(steps) > 0 {
			r.Fatalf("an idle store and its start called the host: %v", steps)
		}
		r.must(r.compare(r.Store, published, "", lastKey))
	})
}

func TestStoreWithEpochZeroChangesNothing(t *testing.T) {
	inBubble(t, nil, func(r *rig) {
		empty, err := r.shared.Open(r.files, host.Manifest{}, 0)
		r.must(err)
		r.must(r.compare(empty, r.model, "", lastKey))
		for range 3 {
			r.fill(100, 100)
		}
		r.must(r.Close())
		r.files.takeSteps()
		r.epoch, r.config.Keys = 0, ring(t, "new")
		r.must(r.open())
		r.check()
		r.wantError("write", r.Write([]rows.Change{{Key: "a"}}), errReadOnly)
		r.wantError("publish", r.publish(), errReadOnly)
		r.settle()
		r.must(r.Close())
		if steps := r.files.takeSteps(); len(steps) != 1 || steps["read"] == 0 {
			r.Fatalf("got the calls %v, want only reads", steps)
		}
	})
}

func TestDamageIsNeverAbsenceAndNamesTheFile(t *testing.T) {
	damages := map[string]func(r *rig, id host.FileID, number int, slice []byte) []byte{
		"a flipped bit": func(_ *rig, _ host.FileID, _ int, slice []byte) []byte { slice[len(slice)/2] ^= 1; return slice },
		"a short slice": func(_ *rig, _ host.FileID, _ int, slice []byte) []byte { return slice[:3] },
		"another place": func(r *rig, id host.FileID, number int, _ []byte) []byte {
			list, _ := r.files.Files.Read(id, (number+1)%3, 1)
			return list[0]
		},
		"another file": func(r *rig, _ host.FileID, number int, _ []byte) []byte {
			list, _ := r.files.Files.Read(r.files.synced[0], number, 1)
			return list[0]
		},
	}
	for name, damage := range damages {
		for _, keys := range [][]string{nil, {"a"}} {
			t.Run(fmt.Sprint(name, keys), func(t *testing.T) {
				inBubble(t, ring(t, keys...), func(r *rig) {
					r.fill(40, 700)
					r.fill(40, 700)
					f := r.manifest().Files[1]
					for damaged := range f.Slices {
						r.files.damage = func(id host.FileID, number int, slice []byte) []byte {
							if id == f.ID && number == damaged {
								return damage(r, id, number, slice)
							}
							return slice
						}
						r.must(r.open())
						r.wantDamage(f.ID)
					}
				})
			})
		}
	}
}

// wantDamage checks that reads are right or fail, and that some fail.
func (r *rig) wantDamage(id host.FileID) {
	r.Helper()
	var gets error
	for i := range 40 {
		gets = errors.Join(gets, r.compareRow(r.Store, r.model, key(i)))
	}
	for _, err := range []error{gets, r.compare(r.Store, r.model, "", lastKey), r.shared.Fault()} {
		if !errors.Is(err, host.ErrCorrupt) || !strings.Contains(err.Error(), id.String()) {
			r.Fatalf("got %v, want damage of file %v", err, id)
		}
	}
}

func TestCompactionReportsDamageAndPauses(t *testing.T) {
	inBubble(t, nil, func(r *rig) {
		r.files.damage = func(host.FileID, int, []byte) []byte { return []byte{1} }
		for range level0DepthCompact / 2 {
			r.fill(100, 100)
		}
		time.Sleep(time.Minute)
		r.wantError("fault", r.shared.Fault(), host.ErrCorrupt)
		if reads := r.files.takeSteps()["read"]; reads > 100 {
			r.Fatalf("got %d reads in a minute, want pauses", reads)
		}
		r.must(r.Close())
		r.wantError("fault after Close", r.shared.Fault(), host.ErrCorrupt)
	})
}

func TestWritesSlowDownBeforeTheyStop(t *testing.T) {
	inBubble(t, nil, func(r *rig) {
		r.files.failAt("read", errInjected) // of compactions
		for range level0DepthSlow + 3 {
			r.fill(10, 10)
		}
		begin := time.Now()
		r.write(rows.Change{Key: key(1)})
		if got := time.Since(begin); got != 3*layerPause {
			r.Fatalf("a write took %v, want the pause of three layers", got)
		}
	})
}

func TestWritesWaitWhileLevelZeroIsDeep(t *testing.T) {
	inBubble(t, nil, func(r *rig) {
		r.files.failAt("read", errInjected) // of compactions
		for range level0DepthMax {
			r.fill(10, 10)
		}
		result := r.flood()
		time.Sleep(time.Minute)
		if depth := r.shared.Stats().Level0Depth; len(result) > 0 || depth != level0DepthMax {
			r.Fatalf("writes go on at a depth of %d", depth)
		}
		r.files.setFail(nil)
		r.must(<-result)
		r.check()
	})
}

// Files that each overlap only the one before make many layers, although no key is in more than two of them.
func TestAscendingWritesNeitherStopNorPileUp(t *testing.T) {
	inBubble(t, nil, func(r *rig) {
		for n := range 2 * level0FilesCompact {
			r.write(rows.Change{Key: key(n), Value: r.noise(10)}, rows.Change{Key: key(n + 1), Value: r.noise(10)})
			r.must(r.publish())
			r.settle()
			if depth := r.shared.Stats().Level0Depth; depth > level0FilesCompact {
				r.Fatalf("a read asks %d layers after %d flushes", depth, n+1)
			}
		}
		r.check()
	})
}

func TestDeletedRowsLeaveTheDisk(t *testing.T) {
	deletions := map[string]func(r *rig){
		"as a range": func(r *rig) {
			r.fill(2000, 1000)
			r.settle()
			r.write(rows.Change{Key: key(1), Before: lastKey})
		},
		"one by one, once a scan has passed them": func(r *rig) {
			r.fill(sweepSkippedMin*3/4, 40)
			r.settle()
			var changes []rows.Change
			for i := range sweepSkippedMin * 3 / 4 {
				changes = append(changes, rows.Change{Key: key(i + 1)})
			}
			r.write(changes...)
			r.check()
		},
	}
	for name, deleteRows := range deletions {
		inBubble(t, nil, func(r *rig) {
			deleteRows(r)
			r.must(r.publish())
			r.settle()
			if got := r.shared.Stats().FileBytes; got > 10_000 {
				r.Fatalf("deleted %s: got %d bytes for one row", name, got)
			}
			r.check()
		})
	}
}

func TestAbsentRowsCostNoReads(t *testing.T) {
	inBubble(t, nil, func(r *rig) {
		for range level0DepthCompact / 2 {
			r.fill(1000, 400)
		}
		r.settle() // all rows are in the last level
		r.must(r.open())
		r.files.takeSteps()
		for i := range 100 {
			r.must(r.compareRow(r.Store, r.model, key(10*i)+"x"))
		}
		if reads := r.files.takeSteps()["read"]; reads > 10 {
			r.Fatalf("got %d reads for 100 absent rows", reads)
		}
	})
}

func TestLargeValueAndSmallManifest(t *testing.T) {
	inBubble(t, nil, func(r *rig) {
		r.write(rows.Change{Key: "large", Value: bytes.Repeat(r.noise(100_000), 105)})
		for range 60 {
			r.fill(2, 1)
		}
		if size := len(r.manifest().Bytes); size > 3000 {
			r.Fatalf("the manifest has %d bytes, want no history in it", size)
		}
		r.must(r.open())
		r.must(r.compareRow(r.Store, r.model, "large"))
	})
}

func TestFlushWithoutRowsIsNoFailure(t *testing.T) {
	inBubble(t, nil, func(r *rig) {
		s := r.Store.(*store)
		s.written = true // flush an empty memtable
		r.must(r.publish())
		_, err := s.flushes.state()
		r.must(err)
		r.must(r.open())
		r.check()
	})
}

func TestSnapshotEndsWhenItIsGarbage(t *testing.T) {
	r := newRig(t, Config{})
	r.Snapshot()
	for r.Store.(*store).db.Metrics().Snapshots.Count > 0 {
		runtime.GC()
		r.write()
	}
}

func TestMemtablesTakeAtMostHalfOfTheCache(t *testing.T) {
	for _, c := range []Config{{Bytes: 2 << 20, Stores: 1}, {Bytes: 80 << 20, Stores: 1}, {Bytes: 80 << 20, Stores: 16}, {Bytes: 1 << 30}} {
		s := sizesFor(c)
		if s.cacheBytes > c.Bytes || s.memtableBytes*memtablesMax*c.Stores > s.cacheBytes/2 {
			t.Errorf("%+v: got %+v", c, s)
		}
	}
}
