//go:build invariants

package connect_test

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
)

func TestWorldsFindPlantedBugsOfSources(t *testing.T) {
	defer invariant.Plant(invariant.None)
	for _, m := range []invariant.Mutant{invariant.KeepPosition, invariant.DropRefused} {
		invariant.Plant(m)
		found := false
		for seed := uint64(0); seed < 6 && !found; seed++ {
			found = simulateSource(seed).Violation != ""
		}
		if !found {
			t.Errorf("%v: not found", m)
		}
	}
}
