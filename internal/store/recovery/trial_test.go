package recovery

import (
	"runtime"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/lsm"
)

// BenchmarkCheckpointOfRows compares the checkpoints of a million entities from memory with those from a scratch store.
func BenchmarkCheckpointOfRows(b *testing.B) {
	const partitions = 16
	h, err := embedded.Open(embedded.Config{Dir: b.TempDir(), Identity: host.Identity{Partitions: partitions}})
	succeed(b, err)
	defer h.Close()
	epoch, _, err := h.Log().Acquire(b.Context())
	succeed(b, err)
	stores := lsm.New(lsm.Config{Bytes: 256 << 20, Stores: 1})
	defer stores.Close()
	store, err := stores.Open(host.FilesOf(h), host.Manifest{}, epoch)
	succeed(b, err)
	var fromMemory, fromRows time.Duration
	for n, slices := range oldCheckpoints(b, partitions, 1_000_000) {
		p := engine.New(engine.Config{Partition: msg.Partition(n), Partitions: partitions})
		for _, slice := range slices {
			succeed(b, p.Load(slice))
		}
		fromMemory += processorTime(b, func() {
			var slice []byte
			p.BeginCheckpoint()
			for done := false; !done; {
				slice, done = p.Slice(slice[:0], 64<<10)
			}
		})
		succeed(b, p.WriteRows(engine.Rows{}, store.Write))
	}
	time.Sleep(5 * time.Second) // compactions
	runtime.GC()
	fromRows = processorTime(b, func() {
		for n := range partitions {
			succeed(b, engine.CheckpointOfRows(engine.Config{Partition: msg.Partition(n), Partitions: partitions}, store, 64<<10, func([]byte) {}))
		}
	})
	b.ReportMetric(fromMemory.Seconds(), "memory-cpu-s")
	b.ReportMetric(float64(fromRows)/float64(fromMemory), "rows/memory")
}
