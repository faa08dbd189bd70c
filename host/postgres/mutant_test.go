//go:build invariants

package postgres

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
)

// TestTrustInAVisibleFrameIsFound plants the bug that
// TestAppendIsConfirmedOnlyIfTheStandbyHasTheFrame has to find.
func TestTrustInAVisibleFrameIsFound(t *testing.T) {
	defer invariant.Plant(invariant.None)
	invariant.Plant(invariant.TrustVisibleFrame)
	if _, _, err := appendWithoutStandby(t); err != nil {
		t.Errorf("append: got %v, want the planted bug to confirm a frame that is lost", err)
	}
}
