//go:build integration && invariants

package world_test

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
)

func TestWitnessOfQueuesFindsPlantedBugs(t *testing.T) {
	defer invariant.Plant(invariant.None)
	for _, m := range []struct {
		mutant invariant.Mutant
		want   string // in the violation
	}{
		{invariant.KeepWaitingTicket, "has not released"},
		{invariant.KeepPermitAtRestart, ""}, // the engine's own checks may come first
		{invariant.ForgetPermits, "has not released"},
		{invariant.ReleaseAtInterrupt, "the concurrency of"},
		{invariant.ForgetStart, "the rate of"},
		{invariant.RepeatUnderPermit, "without a fresh permit"},
	} {
		invariant.Plant(m.mutant)
		seed := uint64(1)
		for ; seed <= seedsMax; seed++ {
			if violation := harbour(seed).Violation; violation != "" {
				if t.Logf("%v, seed %d: %.200s", m.mutant, seed, violation); !strings.Contains(violation, m.want) {
					t.Errorf("%v: want a violation with %q", m.mutant, m.want)
				}
				break
			}
		}
		if seed > seedsMax {
			t.Errorf("%v: not found in %d worlds", m.mutant, seedsMax)
		}
	}
}
