//go:build integration && invariants

package scenarios

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
)

func TestWorldsFindASinkThatIgnoresItsMark(t *testing.T) {
	defer invariant.Plant(invariant.None)
	invariant.Plant(invariant.IgnoreMark)
	for seed := range uint64(12) {
		if _, r := runSinkWorld(seed); strings.Contains(r.Violation, "want each event once") {
			return
		}
	}
	t.Error("no world has found the repeated events")
}
