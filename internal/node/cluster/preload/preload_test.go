package preload

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// counting has files with three good slices, each of which is its number.
type counting struct {
	host.Files
	reads atomic.Int32
}

func (c *counting) Read(_ host.FileID, first, count int) ([][]byte, error) {
	if c.reads.Add(1); first+count > 3 {
		return nil, host.ErrCorrupt
	}
	return [][]byte{{0}, {1}, {2}}[first : first+count], nil
}

func TestSmallFilesAreReadOnceUntilClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		small, damaged, large := host.FileID{Epoch: 1}, host.FileID{Epoch: 2}, host.FileID{Epoch: 3}
		m := host.Manifest{Files: []host.File{{ID: large, Slices: 3, Bytes: bytesMax}, {ID: small, Slices: 3, Bytes: 3}, {ID: damaged, Slices: 4, Bytes: 4}}}
		var cache Cache
		var behind counting
		var files host.Files
		_, _ = cache.Wrap(func(f host.Files, _ host.Manifest, _ msg.Epoch) (rows.Store, error) {
			files = f
			return nil, errors.ErrUnsupported
		})(&behind, m, 1)
		synctest.Wait()
		check := func(id host.FileID, reads int32) {
			t.Helper()
			list, err := files.Read(id, 1, 2)
			if err != nil || len(list) != 2 || list[0][0] != 1 || list[1][0] != 2 || behind.reads.Load() != reads {
				t.Fatalf("got %v and %v after %d reads, want slices 1 and 2 after %d", list, err, behind.reads.Load(), reads)
			}
			list[0][0], list[1] = 9, nil
		}
		check(small, 2)
		check(small, 2)
		check(large, 3)
		check(large, 3)
		check(large, 3)
		check(damaged, 4)
		if _, err := files.Read(small, 2, 2); !errors.Is(err, host.ErrCorrupt) {
			t.Errorf("got %v beyond the end, want the error of the host", err)
		}
		cache.Close()
		check(small, 6)
		check(large, 7)
		check(large, 8)
	})
}

func TestOnlyTheLatestReadsAreKept(t *testing.T) {
	var r recent
	for n, bytes := range []int{recentBytes / 2, recentBytes / 2, recentBytes, 1, recentBytes + 1} {
		r.add(span{first: n}, [][]byte{make([]byte, bytes)})
	}
	for n, want := range []bool{false, false, true, true, false} {
		if got := r.find(span{first: n}) != nil; got != want {
			t.Errorf("read %d is kept: got %v, want %v", n, got, want)
		}
	}
}
