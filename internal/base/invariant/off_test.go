//go:build !invariants

package invariant

import "testing"

func TestProductionHasNoMutantsAndNoSites(t *testing.T) {
	Buggify(func(Site) bool { return true })
	for m := range MutantCount {
		if Mutated(m) {
			t.Errorf("%v is planted", m)
		}
	}
	for s := range SiteCount {
		if Sometimes(s) {
			t.Errorf("the simulator decides at %v", s)
		}
	}
}
