package lsm

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: history is written about once, and its files are freed and purged like any other. Method: rows of noise in a
// random order, and the bytes on the host.

const (
	runBytes     = 2000
	runsPerFlush = 20
)

// age writes the rows below a number in a random order, with many flushes.
func (r *rig) age(count int, history bool) { r.ageInFlushes(count, history, runsPerFlush) }

func (r *rig) ageInFlushes(count int, history bool, perFlush int) {
	for n, i := range r.random.Perm(count) {
		r.write(rows.Change{Key: key(i), Value: r.noise(runBytes), History: history})
		if n%perFlush == perFlush-1 {
			r.must(r.publish())
			synctest.Wait()
		}
	}
}

// hostBytes returns the content of all files on the host, published or not.
func (r *rig) hostBytes() (all []byte) {
	for _, id := range r.files.synced {
		for n := 0; ; n++ {
			list, err := r.files.Files.Read(id, n, 1)
			if err != nil {
				break
			}
			all = append(all, list[0]...)
		}
	}
	return all
}

func TestWithLittleMemoryCompactionsLeaveOnlyLocalHistoryAlone(t *testing.T) {
	const count = 600
	for _, c := range []struct{ local, history bool }{{true, true}, {true, false}, {false, true}} {
		inBubble(t, nil, func(r *rig) {
			r.config.Local = c.local
			r.must(r.open())
			r.age(count, c.history)
			stats, want := r.shared.Stats(), c.local && c.history
			if (stats.ValueBytes > 0) != want || (stats.CompactedBytes < count*runBytes/4) != want {
				r.Errorf("%+v: got %d bytes apart and %d compacted, of %d", c, stats.ValueBytes, stats.CompactedBytes, count*runBytes)
			}
			r.config.Local = false // as a command that reads the data, or a cluster that has restored it
			r.must(r.open())
			r.check()
		})
	}
}

func TestExpiredHistoryFreesItsRoom(t *testing.T) {
	const count = 600
	inBubble(t, nil, func(r *rig) {
		r.age(count, true)
		r.thin(count, nil)
		r.must(r.open())
		r.compact(false)
		r.settle()
		if got := len(r.hostBytes()); got > count*runBytes/5 {
			r.Errorf("got %d bytes, want little more than a tenth of %d", got, count*runBytes)
		}
		r.must(r.open())
		r.check()
	})
}

func TestPurgeReachesTheFilesOfValues(t *testing.T) {
	for seed := range uint64(fulltest.Count(1, 8)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inBubble(t, nil, func(r *rig) {
				r.random = rand.New(rand.NewPCG(seed, 0))
				count := runsPerFlush * (3 << seed)
				r.age(count, true)
				erased := key(r.random.IntN(count))
				value, _, _ := r.model.Get(erased)
				isStored := func() bool { // the end of a slice may cut one half
					all := r.hostBytes()
					return bytes.Contains(all, value[:runBytes/2]) || bytes.Contains(all, value[runBytes/2:])
				}
				r.write(rows.Change{Key: erased})
				if r.compact(false); !isStored() {
					r.Fatal("the value is gone before the purge")
				}
				if r.compact(true); isStored() {
					r.Error("the value has outlasted the purge")
				}
				if r.age(runsPerFlush, true); r.shared.Stats().ValueBytes == 0 {
					r.Error("no value is kept apart after the purge")
				}
				r.must(r.open())
				r.check()
			})
		})
	}
}

func TestPublishDoesNotPauseOnceTheDiskHasRoomAgain(t *testing.T) {
	inBubble(t, nil, func(r *rig) {
		r.files.failAt("sync", errInjected)
		r.write(rows.Change{Key: key(0), Value: r.noise(runBytes), History: true})
		r.wantError("publish", r.publish(), errInjected)
		for range 4 { // at different points of the retries
			time.Sleep(7 * retryDelayMax)
			synctest.Wait()
			begin := time.Now()
			r.wantError("publish", r.publish(), errInjected)
			if got := time.Since(begin); got > 0 {
				r.Fatalf("the failure took %v, want no pause", got)
			}
		}
		synctest.Wait()
		r.files.setFail(nil)
		begin := time.Now()
		r.must(r.publish())
		if got := time.Since(begin); got > 0 {
			r.Errorf("the publication took %v, want no pause", got)
		}
	})
}

func TestDamagedValuesFailReadsAndPurgesAndAreNotDropped(t *testing.T) {
	inBubble(t, nil, func(r *rig) {
		r.age(runsPerFlush, true)
		for _, file := range r.manifest().Files {
			for damaged := range file.Slices {
				r.must(r.Close())
				r.files.damage = func(id host.FileID, number int, slice []byte) []byte {
					if id == file.ID && number == damaged {
						return slice[:3]
					}
					return slice
				}
				r.must(r.open())
				for _, fit := range []bool{false, true} { // both ways of Get, and both directions of a scan
					r.Store.(*store).filtersFit.Store(fit)
					r.wantDamage(file.ID)
				}
				_, _, err := r.Store.(*store).Purge(r.Context(), r.publish, func(int, int) {})
				r.wantError("purge", err, host.ErrCorrupt)
			}
		}
		r.must(r.Close())
		r.files.damage = nil
		r.must(r.open())
		r.check()
	})
}

// One call to the host fails while a compaction merges files of values, or while a purge dissolves them.
func TestCopyOfValuesThatFailsAtAnyStepLosesNoRowAndLeavesNoFile(t *testing.T) {
	for failing, ended := int32(1), false; !ended && !t.Failed(); failing += int32(fulltest.Count(7, 1)) {
		inBubble(t, nil, func(r *rig) {
			for _, count := range []int{6, 2} {
				r.age(count, true)
				r.must(r.publish())
			}
			var steps atomic.Int32
			r.files.setFail(func(string) error {
				if steps.Add(1) == failing {
					return errInjected
				}
				return nil
			})
			s := r.Store.(*store)
			s.separation.wasteful.Store(true)
			merged := s.db.Compact(r.Context(), []byte(keyMin), []byte(keyMax), false)
			_, _, purged := s.Purge(r.Context(), r.publish, func(int, int) {})
			for _, err := range []error{merged, purged} {
				if !errors.Is(err, errInjected) {
					r.must(err)
				}
			}
			ended = steps.Load() < failing
			r.files.setFail(nil)
			r.compact(true)
			if got := r.shared.Stats().ValueBytes; got > 0 || r.stored() != len(r.manifest().Files) {
				r.Errorf("step %d: got %d bytes apart and %d files, want 0 and %d", failing, got, r.stored(), len(r.manifest().Files))
			}
			r.must(r.open())
			r.check()
		})
	}
}

// Small values in the files of the huge ones would keep those files for good.
func TestHugeValuesAloneStayOutOfTablesAndTheirReplacementsFreeRoom(t *testing.T) {
	const count, rounds, lasting = 8, 30, 4
	inBubble(t, nil, func(r *rig) {
		for round := range rounds {
			var changes []rows.Change // one write with mixed keys, so that both sorts share a table
			for n := range count {
				changes = append(changes, rows.Change{Key: key(n * 1000), Value: r.noise(hugeBytesMin)})
			}
			for n := range lasting {
				changes = append(changes, rows.Change{Key: key(n*2000 + round + 1), Value: r.noise(runBytes)})
			}
			r.write(changes...)
			r.must(r.publish())
			synctest.Wait()

			stats, live := r.shared.Stats(), count*hugeBytesMin
			if int(stats.ValueBytes) < live {
				r.Fatalf("round %d: got %d bytes apart, want all %d", round, stats.ValueBytes, live)
			}
			// Each layer of level 0 may have a copy, as it would in tables. A compaction has ended before that depth.
			if copies := level0DepthCompact; int(stats.FileBytes) > copies*live {
				r.Fatalf("round %d: got %d bytes of files, want at most %d copies of %d", round, stats.FileBytes, copies, live)
			}
			if round == 0 { // a start must not take these files for history
				r.must(r.open())
			}
		}
		r.must(r.open())
		r.check()
	})
}
