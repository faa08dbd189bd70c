//go:build invariants

package field

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
)

func TestPlantedBugIsFound(t *testing.T) {
	invariant.Plant(invariant.ShedChanged)
	defer invariant.Plant(invariant.None)
	if history(1) == nil {
		t.Errorf("%v: the history has not failed", invariant.ShedChanged)
	}
}
