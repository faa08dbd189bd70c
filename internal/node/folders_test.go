//go:build integration

package node

import (
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestReadsStayAheadOfTheFoldByABoundedDistance(t *testing.T) {
	const count = 3*recordsAhead + 5
	var b batch
	for n := range count {
		b.bytes = strconv.AppendInt(b.bytes, int64(n), 10)
		b.ends = append(b.ends, len(b.bytes))
	}
	for _, folded := range []int{0, 1, recordsAhead + 1, count} { // a fold that fails stops early
		synctest.Test(t, func(t *testing.T) {
			var reads [count]atomic.Int32
			ready, stop := b.readAhead(func(record []byte) {
				n, _ := strconv.Atoi(string(record))
				reads[n].Add(1)
			})
			for n := range folded {
				if <-ready[n%len(ready)]; reads[n].Load() != 1 {
					t.Errorf("record %d is ready after %d reads, want 1", n, reads[n].Load())
				}
			}
			synctest.Wait()
			stop()
			for n := range reads {
				if got, want := reads[n].Load() == 1, n < folded+recordsAhead; got != want {
					t.Errorf("after %d folded records, record %d has %d reads, want one: %v", folded, n, reads[n].Load(), want)
				}
			}
		})
	}
}
