//go:build integration

package world_test

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// TestSmallDiskIsEnough runs worlds that write more than their disk holds. Only the
// shortage causes publications. The process does not die, as each start needs room, which
// is little on a real disk and much on this one.
func TestSmallDiskIsEnough(t *testing.T) {
	fulltest.Slow(t, "fills a disk several times")
	for seed := uint64(1); seed <= uint64(fulltest.Count(1, 4)); seed++ {
		c, clients, operations := sorts(seed)
		c.Memory, c.DiskBytes = false, smallDisk
		for _, kind := range []fault.Kind{
			fault.Checkpoint, fault.Flush, fault.Crash, fault.PowerCut, fault.Relapse,
			fault.TornDisk, fault.TornPower, fault.Sync, fault.Upgrade, fault.FullDisk,
		} {
			c.Rates[kind] = 0
		}
		if result := run(c, clients, 8*operations); result.Violation != "" || result.Published == 0 {
			t.Errorf("seed %d: got %d publications and the violation %q, want some and none", seed, result.Published, result.Violation)
		}
	}
}

// smallDisk has room for the rows of such a world and the copy that a compaction needs, but not for its whole log.
const smallDisk = 3000 << 10
