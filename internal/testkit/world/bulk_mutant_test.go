//go:build integration && invariants

package world_test

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

// TestEveryMutantOfSizesIsKilled prints after how many seeds the checker of each bug finds it.
func TestEveryMutantOfSizesIsKilled(t *testing.T) {
	defer invariant.Plant(invariant.None)
	for _, m := range []struct {
		mutant invariant.Mutant
		by     world.Checker // ByClient: in a blind world
	}{
		{invariant.CountInputsOnly, world.ByBounds},
		{invariant.NeverEndTurnEarly, world.ByBounds},
		{invariant.PassLargeOutcome, world.ByClient},
	} {
		invariant.Plant(m.mutant)
		seed, result := uint64(0), world.Result{}
		for result.Violation == "" && seed < seedsMax {
			seed++
			result = runBulk(seed, m.by == world.ByClient)
		}
		if result.Violation == "" || result.Checker != m.by {
			t.Errorf("%v: got violation %q by %v after %d seeds, want one by %v", m.mutant, result.Violation, result.Checker, seed, m.by)
		}
		t.Logf("%-42v %v, %d seeds: %s", m.mutant, result.Checker, seed, result.Violation)
	}
}
