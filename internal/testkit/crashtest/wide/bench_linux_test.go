//go:build integration

package wide

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/releasetest"
)

// Run these benchmarks with -benchtime 1x. Their figures of memory are the peak resident sizes of servers.

const (
	memoryLimit = "--memory-bytes=256MiB"

	// quietTime is the time without a write after which a server counts as idle. It is longer than a run stays in memory unused.
	quietTime = 8 * time.Second
)

var withLastRelease = flag.Bool("last-release", false, "also compile and measure release "+releasetest.Version)

// BenchmarkStop should add at most 32 MiB to the peak, and write less than 5 MiB.
func BenchmarkStop(b *testing.B) {
	measureReleases(b, func(b *testing.B, s *site, _ release) {
		s.startFan("plain", 1000)
		written := s.writtenWhenIdle()
		b.ReportMetric(s.peak(), "MiB-before")

		s.set("stop")
		s.awaitFan()
		b.ReportMetric(s.writtenWhenIdle()-written, "MiB-written")
		b.ReportMetric(s.peak(), "MiB-after")
	})
}

// BenchmarkLoad should show a second process that needs at most a tenth more than the first one.
func BenchmarkLoad(b *testing.B) {
	measureReleases(b, func(b *testing.B, s *site, r release) {
		s.startFan("plain", 2000)
		s.writtenWhenIdle()
		b.ReportMetric(s.peak(), "MiB-first")

		s.kill()
		s.start(r)
		s.awaitLines("inputs", width+1)
		s.writtenWhenIdle()
		b.ReportMetric(s.peak(), "MiB-second")
	})
}

// BenchmarkChildren compares a thousand runs that wait because of Concurrency with as many in a queue.
func BenchmarkChildren(b *testing.B) {
	for _, binding := range []string{"plain", "queue"} {
		b.Run(binding, func(b *testing.B) {
			for b.Loop() {
				s := newSite(b, single, memoryLimit)
				s.start(thisTree)
				_, err := familyFlow.Submit(s.client, "x", fanOut{Binding: binding, Count: 1000, Settings: randomText(settingsBytes)})
				s.must(err)
				s.awaitLines("waits-for-stop", 1)
				s.writtenWhenIdle()

				b.ReportMetric(s.peak(), "MiB-peak")
				b.ReportMetric(s.metric("holdfast_memory_used_bytes")/(1<<20), "MiB-used")
				b.ReportMetric(s.metric("holdfast_memory_short"), "refusing")
				s.kill()
			}
		})
	}
}

func BenchmarkRestart(b *testing.B) {
	for b.Loop() {
		s := newSite(b, single, memoryLimit)
		s.start(thisTree)
		s.failLong(largeResults)
		s.must(s.restartLong())
		s.finishLong(largeResults, largeResults.Count)
		b.ReportMetric(s.peak(), "MiB-peak")
		s.kill()
	}
}

// BenchmarkRestartOnReplicas should count no election.
func BenchmarkRestartOnReplicas(b *testing.B) {
	var elections uint64
	for b.Loop() {
		s := newSite(b, replicas, encryption(b))
		s.start(thisTree)
		s.failLong(largeResults)
		s.restartFollower()
		s.awaitFollowers()
		executions, term := len(s.lines("produced")), s.soundReplicas().Term

		s.must(s.restartLong())
		command(b, "backup", "--to", b.TempDir(), "--server", s.addresses())
		s.finishLong(largeResults, executions)
		s.awaitFollowers()
		elections += s.soundReplicas().Term - term
		s.kill()
	}
	b.ReportMetric(float64(elections), "elections")
}

// releases returns this tree, and with -last-release also that one.
func releases(b *testing.B) []release {
	if !*withLastRelease {
		return []release{thisTree}
	}

	last := release{name: releasetest.Version, program: filepath.Join(b.TempDir(), "wide")}
	releasetest.Go(b, "test", "-c", "-tags=integration", "-vet=off", "-trimpath", "-buildvcs=false", "-o", last.program, "app_test.go")
	return []release{thisTree, last}
}

func measureReleases(b *testing.B, measure func(*testing.B, *site, release)) {
	for _, r := range releases(b) {
		b.Run(r.name, func(b *testing.B) {
			for b.Loop() {
				s := newSite(b, single, memoryLimit)
				s.start(r)
				measure(b, s, r)
				s.kill()
			}
		})
	}
}

// peak returns the peak resident size of the first server, in MiB.
func (s *site) peak() float64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.servers[0].Pid()))
	s.must(err)
	return s.numberAfter("VmHWM:", status) / (1 << 10)
}

// writtenWhenIdle waits until the first server stops writing, and returns the MiB that its log and state files have got.
func (s *site) writtenWhenIdle() float64 {
	for last := -1.0; ; time.Sleep(quietTime) {
		written := s.metric("holdfast_log_frame_bytes_total") + s.metric("holdfast_store_written_bytes_total")
		if written == last {
			return written / (1 << 20)
		}
		last = written
	}
}
