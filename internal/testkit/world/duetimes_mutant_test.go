//go:build integration && invariants

package world_test

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
)

func TestRoutinesFindPlantedBugsOfSchedules(t *testing.T) {
	defer invariant.Plant(invariant.None)
	for _, m := range []invariant.Mutant{
		invariant.ResetOnPolicy, invariant.JitterInRunID, invariant.DeleteStored, invariant.MissFailedEnd, invariant.SkipBackfill,
	} {
		invariant.Plant(m)
		if violation := routines(1).Violation; violation == "" {
			t.Errorf("%v: not found", m)
		} else {
			t.Logf("%v: %.200s", m, violation)
		}
	}
}
