//go:build invariants

package queue

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
)

func TestPlantedBugsAreFound(t *testing.T) {
	defer invariant.Plant(invariant.None)
	for mutant, want := range map[invariant.Mutant]string{
		invariant.CountFromGrant: "beyond a limit",
		invariant.IgnoreKeyRate:  "beyond a limit",
		invariant.KeepWithdrawn:  "want {Limits",
		invariant.RefuseRetry:    "was refused",
	} {
		invariant.Plant(mutant)
		seed, found := uint64(0), ""
		for ; seed < 100 && !strings.Contains(found, want); seed++ {
			found = fmt.Sprint(history(seed))
		}
		if !strings.Contains(found, want) {
			t.Errorf("%v: no history has failed with %q", mutant, want)
		}
	}
}
