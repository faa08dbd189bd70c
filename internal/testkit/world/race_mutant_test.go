//go:build integration && invariants

package world_test

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
)

// TestRacesFindLostRequests plants bugs that lose a request to a run. Clients alone have to find them.
func TestRacesFindLostRequests(t *testing.T) {
	defer invariant.Plant(invariant.None)
	find := func(most uint64) (seed uint64, violation string) {
		for seed = 1; seed <= most && violation == ""; seed++ {
			c, clients, _ := sorts(seed)
			c.Blind, c.Bound = true, 3*time.Minute // a client polls a run that never ends until the world does
			violation = runOf((*ledger).race, c, clients, 6).Violation
		}
		return seed - 1, violation
	}
	if seed, violation := find(10); violation != "" {
		t.Fatalf("without a bug, seed %d: %s", seed, violation)
	}
	for _, m := range []invariant.Mutant{invariant.DropCancelAtTail, invariant.HideDelayedStart} {
		invariant.Plant(m)
		if seed, violation := find(seedsMax); violation == "" {
			t.Errorf("%v: not found in %d worlds", m, seedsMax)
		} else {
			t.Logf("%v, seed %d: %.200s", m, seed, violation)
		}
	}
}
