//go:build integration

package transfer

import (
	"fmt"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/host/postgres"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
)

// BenchmarkRoundTrip measures how long the servers stay stopped for an import of 16 partitions
// and for an export, with a database that syncs. CPU time is that of this process.
func BenchmarkRoundTrip(b *testing.B) {
	schemas := 0
	db, err := database.New(b.Context())
	if err != nil {
		b.Skip(err)
	}
	defer db.Remove()
	for _, count := range []int{100_000, 1_000_000} {
		for _, partitions := range []int{16, 64} {
			b.Run(fmt.Sprintf("entities=%d/partitions=%d", count, partitions), func(b *testing.B) {
				for b.Loop() {
					schemas++
					cluster, err := postgres.OpenSite(b.Context(), fmt.Sprintf("%s?schema=s%d", db.URL(), schemas))
					must(b, err)
					source := newDirectory(b)
					fill(b, source, 16, count)
					measure(b, "import", Config{Source: source, Target: cluster, Partitions: partitions})
					measure(b, "export", Config{Source: cluster, Target: newDirectory(b), Groups: 1})
					cluster.Close()
				}
			})
		}
	}
}

func newDirectory(b *testing.B) *embedded.Site {
	s, err := embedded.OpenSite(embedded.Config{Dir: b.TempDir()})
	must(b, err)
	b.Cleanup(func() { s.Close() })
	return s
}

func measure(b *testing.B, name string, c Config) {
	cpu := func() time.Duration {
		var usage syscall.Rusage
		must(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	runtime.GC()
	began, used := time.Now(), cpu()
	r, err := Run(b.Context(), c)
	must(b, err)
	b.ReportMetric(time.Since(began).Seconds(), name+"-s")
	b.ReportMetric((cpu() - used).Seconds(), name+"-cpu-s")
	b.ReportMetric(float64(r.Bytes)/(1<<20), "MiB")
}
