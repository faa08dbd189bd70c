//go:build integration && invariants

package scenarios

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
)

func TestWorldsFindAFeedThatIgnoresTheTag(t *testing.T) {
	defer invariant.Plant(invariant.None)
	invariant.Plant(invariant.IgnoreTag)
	for seed := range uint64(12) {
		if _, r := runReaderWorld(seed); strings.Contains(r.Violation, "want the next entry or a reset") {
			return
		}
	}
	t.Error("no world has found the missed entries")
}
