//go:build invariants

package place_test

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
)

func TestPlantedBugsAreFound(t *testing.T) {
	defer invariant.Plant(invariant.None)
	if invariant.Plant(invariant.ReplaceSuspects); waitAfterTwoDeaths() != "" {
		t.Errorf("%v: the gate still waits for the first suspect", invariant.ReplaceSuspects)
	}

	for mutant, want := range map[invariant.Mutant]string{
		invariant.PauseWithoutTrial: "beside idle processes: a process has ended",
		invariant.SkipSuspects:      "innocent",
		invariant.KeepMoves:         "beside idle processes: its actor moves",
		invariant.BlameAll:          "innocent",
		invariant.AssignUnsent:      "without a connection",
		invariant.SkipReports:       "is active in",
	} {
		invariant.Plant(mutant)
		seed, found := uint64(0), ""
		for ; seed < 1000 && !strings.Contains(found, want); seed++ {
			found = newWorld(seed).run()
		}
		if !strings.Contains(found, want) {
			t.Errorf("%v: no world has failed with %q", mutant, want)
		}
		t.Logf("%v: seed %d: %s", mutant, seed-1, found)
	}
}
