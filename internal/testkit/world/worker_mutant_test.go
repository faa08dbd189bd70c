//go:build integration && invariants

package world_test

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
)

func TestMillsFindThePlantedBugsOfWorkers(t *testing.T) {
	defer invariant.Plant(invariant.None)
	for _, m := range []struct {
		mutant invariant.Mutant
		ordeal ordeal
		want   string
	}{
		{invariant.KeepContexts, cutWorkers, "beside another one"},
		{invariant.GiveUpEarly, cutWorkers, "beside another one"},
		{invariant.SkipAdoption, quickRestarts, "has begun 2 times"},
		{invariant.ForgetCompletions, quickRestarts, "has begun 2 times"},
	} {
		invariant.Plant(m.mutant)
		seed := uint64(1)
		for seed <= seedsMax && !strings.Contains(m.ordeal(seed, false).Violation, m.want) {
			seed++
		}
		if t.Logf("%v: %d seeds", m.mutant, seed); seed > seedsMax {
			t.Errorf("%v: not found in %d worlds", m.mutant, seedsMax)
		}
	}
}
