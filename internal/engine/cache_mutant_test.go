//go:build invariants

package engine

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
)

func TestRulesOfTheCacheFindTheirPlantedBugs(t *testing.T) {
	defer invariant.Plant(invariant.None)
	for _, rule := range cacheRules {
		invariant.Plant(rule.mutant)
		if got := rule.scene(newRowsRig(t, Limits{})); got == rule.want {
			t.Errorf("%s: got %s in spite of the bug %q", rule.name, got, rule.mutant)
		}
	}
}
