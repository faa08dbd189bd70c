//go:build integration && invariants

package world_test

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

// TestEveryMutantOfViewsIsKilled prints after how many seeds the comparison with the states finds each bug.
func TestEveryMutantOfViewsIsKilled(t *testing.T) {
	defer invariant.Plant(invariant.None)
	for _, m := range []invariant.Mutant{invariant.KeepViewRows, invariant.IndexOnlyStarts, invariant.KeepBuild} {
		invariant.Plant(m)
		seed, result := uint64(0), world.Result{}
		for result.Checker != world.ByViews && seed < seedsMax {
			seed++
			result, _ = briefViews(seed)
		}
		if result.Checker != world.ByViews {
			t.Errorf("%v: not found in %d worlds", m, seedsMax)
		}
		t.Logf("%-46v %d seeds: %.200s", m, seed, result.Violation)
	}
}
