//go:build invariants

package partition

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
)

func TestBenchSeesABatchThatLeavesEarly(t *testing.T) {
	defer invariant.Plant(invariant.None)
	invariant.Plant(invariant.WriteBatchEarly)
	b, _ := newRowsBench(t)
	if before, _ := b.batchesAroundSync(); len(before) == 0 {
		t.Error("no batch has left before the sync in spite of the bug")
	}
}
