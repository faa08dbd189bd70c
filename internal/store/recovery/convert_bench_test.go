//go:build unix

package recovery

import (
	"fmt"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/lsm"
)

// BenchmarkStartOfOldData asks what a start with a million entities in checkpoints would cost if it converted them
// into a scratch store each time (docs/adr/0084). It reports the processor time of each sort of store as a multiple
// of the time that loading alone takes.
func BenchmarkStartOfOldData(b *testing.B) {
	const partitions, entities = 16, 1_000_000
	identity := host.Identity{Partitions: partitions}
	checkpoints := oldCheckpoints(b, partitions, entities)
	start := func(write func([]rows.Change) error) {
		for n, slices := range checkpoints {
			p := engine.New(engine.Config{Partition: msg.Partition(n), Partitions: partitions})
			for _, slice := range slices {
				succeed(b, p.Load(slice))
			}
			if write == nil {
				defer runtime.KeepAlive(p)
				continue
			}
			succeed(b, p.WriteRows(engine.Rows{}, write))
		}
	}
	inPebble := func(h host.Host) time.Duration {
		defer h.Close()
		epoch, _, err := h.Log().Acquire(b.Context())
		succeed(b, err)
		stores := lsm.New(lsm.Config{Bytes: 256 << 20, Stores: 1})
		defer stores.Close()
		store, err := stores.Open(host.FilesOf(h), host.Manifest{}, epoch)
		succeed(b, err)
		return processorTime(b, func() { start(store.Write) })
	}
	var loading, directory, files, tree time.Duration
	for b.Loop() {
		loading += processorTime(b, func() { start(nil) })
		h, err := embedded.Open(embedded.Config{Dir: b.TempDir(), Identity: identity})
		succeed(b, err)
		directory += inPebble(h)
		inMemory, err := memory.New(memory.Config{Identity: identity}).Open()
		succeed(b, err)
		files += inPebble(inMemory)
		tree += processorTime(b, func() { start(new(rows.Memory).Write) })
	}
	b.ReportMetric(loading.Seconds()/float64(b.N), "loading-cpu-s")
	b.ReportMetric(float64(directory)/float64(loading), "directory/loading")
	b.ReportMetric(float64(files)/float64(loading), "memory/loading")
	b.ReportMetric(float64(tree)/float64(loading), "tree/loading")
}

// oldCheckpoints returns the slices of each partition, whose entities have 100 bytes of state.
func oldCheckpoints(b *testing.B, partitions, entities int) (all [][][]byte) {
	var engines []*engine.Partition
	for n := range partitions {
		engines = append(engines, engine.New(engine.Config{Partition: msg.Partition(n), Partitions: partitions}))
	}
	for n := range entities {
		ref := msg.Ref{Kind: "cell", Key: fmt.Sprint("key-", n)}
		p := msg.PartitionOf(ref, "", partitions)
		succeed(b, engines[p].Apply(&msg.Record{Partition: p, Index: engines[p].Index() + 1, Instance: ref,
			Changes: []msg.Change{{Kind: msg.ChangeRoot, Value: fmt.Appendf(nil, "%100d", n)}}}))
	}
	for _, p := range engines {
		var slices [][]byte
		p.BeginCheckpoint()
		for done := false; !done; {
			var slice []byte
			slice, done = p.Slice(nil, 64<<10)
			slices = append(slices, slice)
		}
		all = append(all, slices)
	}
	return all
}

func processorTime(b *testing.B, work func()) time.Duration {
	used := func() time.Duration {
		var usage syscall.Rusage
		succeed(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	runtime.GC()
	before := used()
	work()
	return used() - before
}

func succeed(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}
