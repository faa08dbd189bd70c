package embedded

import (
	"cmp"
	"flag"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/hosttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

var _ = fulltest.Spacious()

// harness opens hosts on simulated disks.
func harness() hosttest.Harness {
	return hosttest.Harness{
		Open: func(d *hosttest.Data) (host.Host, error) {
			h, err := Open(configOf(d))
			if err != nil {
				return nil, err
			}
			return h, nil
		},
		Unchecked: func(name string) bool {
			return name == lockName || name == marksName || strings.HasSuffix(name, spareSuffix)
		},
	}
}

// configOf puts a host on the suite's machine. Nothing runs beside the caller.
func configOf(d *hosttest.Data) Config {
	return Config{
		Dir: d.Dir, Identity: d.Identity, FS: simulated{d.Disk}, Random: d.Random(), Now: d.Now,
		FrameBytesMax: d.FrameBytesMax, SegmentBytes: d.SegmentBytes, LockWait: -1,
		Background: func(work func()) { work() },
	}
}

// Flags for long runs, and for one seed again:
//
//	go test ./host/embedded -run TestConformance/random -seeds=100000
//	go test ./host/embedded -run TestConformance/random -seed=4711 -seeds=1
var (
	seeds     = flag.Int("seeds", 0, "number of random histories; 0 is the default")
	firstSeed = flag.Uint64("seed", 0, "seed of the first random history")
)

// exhaustive matches the slowest cases. Random histories have the same faults in the default run.
var exhaustive = regexp.MustCompile("^a (second crash|power cut that keeps|new directory may die|frame torn at every byte|manifest is atomic)")

func TestConformance(t *testing.T) {
	h := harness()
	h.Seeds, h.FirstSeed = cmp.Or(*seeds, fulltest.Count(10, 60)), *firstSeed
	h.DamageStride = int64(fulltest.Count(23, 1)) // an odd stride meets every bit of a byte
	for _, c := range hosttest.Cases() {
		t.Run(c.Name, func(t *testing.T) {
			if exhaustive.MatchString(c.Name) {
				fulltest.Slow(t, "recovers a disk for each point of failure")
			}
			c.Run(t, h)
		})
	}
}
