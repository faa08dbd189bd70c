//go:build invariants

package place_test

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/invariant"
)

func TestPlantedBugsAreFound(t *testing.T) {
	defer invariant.Plant(invariant.None)
	for mutant, want := range map[invariant.Mutant]string{
		invariant.PauseWithoutTrial: "beside idle processes: a process has ended",
		invariant.SkipSuspects:      "innocent",
		invariant.KeepMoves:         "beside idle processes: its actor moves",
		invariant.BlameAll:          "innocent",
		invariant.ReplaceSuspects:   "processes have ended",
		invariant.AssignUnsent:      "without a connection",
		invariant.SkipReports:       "is active in",
	} {
		invariant.Plant(mutant)
		seed, found := uint64(0), ""
		if mutant == invariant.ReplaceSuspects {
			seed = 830 // few worlds have two culprits that alternate
		}
		for ; seed < 5000 && !strings.Contains(found, want); seed++ {
			found = newWorld(seed).run()
		}
		if !strings.Contains(found, want) {
			t.Errorf("%v: no world has failed with %q", mutant, want)
		}
		t.Logf("%v: seed %d: %s", mutant, seed-1, found)
	}
}
