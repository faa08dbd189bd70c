package live

import (
	"runtime"
	"runtime/metrics"
)

const (
	// collectedBytesMin is the size from which a snapshot matters for the memory of a process.
	collectedBytesMin = 32 << 20
	// collectedHeapFactor times a snapshot is the largest heap that is worth a collection for it.
	collectedHeapFactor = 4
)

// collectAfter runs the garbage collector when the node has let go of a large snapshot. The snapshot's allocation
// usually starts a collection, which finds it alive and lets the heap grow by its size once more.
func (l *loop) collectAfter(releasedBytes int64) {
	if releasedBytes < collectedBytesMin {
		return
	}
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(heap)
	if isWorthCollecting(releasedBytes, int64(heap[0].Value.Uint64())) {
		l.running.Go(runtime.GC)
	}
}

// isWorthCollecting reports whether a snapshot may be a large part of the heap that the last collection has found.
func isWorthCollecting(snapshotBytes, heapBytes int64) bool {
	return snapshotBytes <= heapBytes && heapBytes <= collectedHeapFactor*snapshotBytes
}
