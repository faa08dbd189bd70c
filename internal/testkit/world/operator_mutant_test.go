//go:build integration && invariants

package world_test

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
)

func TestLawsFindEachMutantWhereFeaturesMeet(t *testing.T) {
	defer invariant.Plant(invariant.None)
	for _, m := range []struct {
		mutant invariant.Mutant
		want   string // in the violation
	}{
		{invariant.LoseRefusedChild, "was refused, and there is no dead letter"},
		{invariant.IgnorePermitWaits, "waits for a permit of"},
		{invariant.GrantToPaused, "the permit is with a paused run"},
		{invariant.EndOnlyWithCode, "an operator cannot list or cannot end"},
	} {
		invariant.Plant(m.mutant)
		seed, violation := uint64(0), ""
		for violation == "" && seed < seedsMax {
			seed++
			violation = runMedley(medleyOf(seed)).Violation
		}
		if t.Logf("%v, seed %d: %.300s", m.mutant, seed, violation); !strings.Contains(violation, m.want) {
			t.Errorf("%v: got no violation with %q in %d worlds", m.mutant, m.want, seed)
		}
	}
}
