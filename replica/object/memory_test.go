//go:build integration && linux

package object

import (
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/live"
)

type tableNode = Node[largeTable, largePut, int]

func tableNetwork(tb testing.TB) live.Config {
	peers := map[replica.ID]string{1: livetest.FreeAddress(tb)}
	return live.Config{Self: 1, Peers: peers, Dir: tb.TempDir(), Logger: slog.New(slog.DiscardHandler)}
}

// startTable starts a group of one node, and returns when that has applied its log.
func startTable(tb testing.TB, network live.Config, wantRows int) *tableNode {
	tb.Helper()
	count := func(table *largeTable, _ largePut) int { return len(*table) }
	n, err := Start(network, Config{}, func(table *largeTable, p largePut) int {
		if *table == nil {
			*table = largeTable{}
		}
		(*table)[p.Key] = p.Value
		return 0
	}, count)
	if err != nil {
		tb.Fatal(err)
	}
	if rows, err := n.Read(tb.Context(), largePut{}); rows != wantRows || err != nil {
		tb.Fatalf("got %d rows and %v, want %d", rows, err, wantRows)
	}
	return n
}

// putRows writes the rows of a table in turn.
func putRows(tb testing.TB, n *tableNode, rows, rowBytes, puts int) {
	var callers sync.WaitGroup
	for caller := range largeCallers {
		callers.Go(func() {
			value := make([]byte, rowBytes)
			for i := caller; i < puts; i += largeCallers {
				if _, err := n.Do(tb.Context(), largePut{uint64(i % rows), value}); err != nil {
					tb.Error(err)
					return
				}
			}
		})
	}
	callers.Wait()
}

func liveHeapBytes() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func TestLiveHeapIsLittleMoreThanTheState(t *testing.T) {
	const rows, rowBytes = 3000, 16 << 10
	network, before := tableNetwork(t), liveHeapBytes()
	isSmall := func() bool { return liveHeapBytes()-before <= rows*rowBytes*3/2 }

	n := startTable(t, network, 0)
	putRows(t, n, rows, rowBytes, 2*rows)
	livetest.Eventually(t, "a heap of at most 1.5 times the state", isSmall) // a snapshot may still be on its way
	noError(t, n.Close())

	n = startTable(t, network, rows)
	livetest.Eventually(t, "such a heap after a start", isSmall)
	noError(t, n.Close())
}

// How long does a node with 100 MB take to start, and how much memory? Its log has a snapshot, and entries of
// three quarters of the table.
func BenchmarkStartOfATableOf100MB(b *testing.B) {
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	network := tableNetwork(b)
	n := startTable(b, network, 0)
	putRows(b, n, largeRows, largeRowBytes, largeRows)
	replaceLog(b, n)
	putRows(b, n, largeRows, largeRowBytes, largeRows*3/4)

	var took time.Duration
	var peak, heap int
	for b.Loop() {
		if err := n.Close(); err != nil {
			b.Fatal(err)
		}
		n = nil
		debug.FreeOSMemory()
		if err := os.WriteFile("/proc/self/clear_refs", []byte("5"), 0); err != nil { // resets the peak
			b.Fatal(err)
		}

		began := time.Now()
		n = startTable(b, network, largeRows)
		took += time.Since(began)
		peak, heap = max(peak, peakResidentBytes(b)), max(heap, liveHeapBytes())
	}
	_ = n.Close() // the figures are taken

	b.ReportMetric(float64(took)/float64(b.N), "ns/op")
	b.ReportMetric(float64(peak>>20), "peak-MiB")
	b.ReportMetric(float64(heap>>20), "heap-MiB")
}

// replaceLog writes until the node has taken a snapshot of the whole table.
func replaceLog(b *testing.B, n *tableNode) {
	for size := 0; size < largeRows*largeRowBytes; {
		putRows(b, n, largeRows, largeRowBytes, largeRows/100)
		c := newCall[int]()
		var err error
		if size, err = ask(b.Context(), n, c, func() { c.end(n.desk.object.stateBytes, nil) }); err != nil {
			b.Fatal(err)
		}
	}
}

func peakResidentBytes(b *testing.B) (kibibytes int) {
	status, err := os.ReadFile("/proc/self/status")
	if err == nil {
		_, rest, _ := strings.Cut(string(status), "VmHWM:")
		_, err = fmt.Sscan(rest, &kibibytes)
	}
	if err != nil {
		b.Fatal(err)
	}
	return kibibytes << 10
}
