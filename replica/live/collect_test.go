package live

import "testing"

func TestCollectionFollowsOnlyASnapshotThatIsALargePartOfTheHeap(t *testing.T) {
	for heapMiB, want := range map[int64]bool{0: false, 230: true, 400: true, 10_000: false} { // 0: the collector is off
		if got := isWorthCollecting(100<<20, heapMiB<<20); got != want {
			t.Errorf("100 MiB in a heap of %d: got %t, want %t", heapMiB, got, want)
		}
	}
}
