//go:build integration && invariants

package world_test

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
)

// TestRelaysFindStepsThatBeginEarly wants each bug found by a look at the log, and by the partner's records alone.
func TestRelaysFindStepsThatBeginEarly(t *testing.T) {
	defer invariant.Plant(invariant.None)
	for _, m := range []invariant.Mutant{invariant.StepEarly, invariant.HideUnsettled} {
		invariant.Plant(m)
		for blind, want := range map[bool]string{false: "is not durable", true: "repeats"} {
			seed := uint64(1)
			for seed <= seedsMax && !strings.Contains(stoppedRelays(seed, blind).Violation, want) {
				seed++
			}
			t.Logf("%v, %q: %d seeds", m, want, seed)
			if seed > seedsMax {
				t.Errorf("%v: got no violation with %q in %d worlds", m, want, seedsMax)
			}
		}
	}
}
