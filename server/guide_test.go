//go:build integration

package server

import (
	"strings"
	"testing"
)

// TestGuideHasTheDefaults compares the numbers in the guide with the constants.
func TestGuideHasTheDefaults(t *testing.T) {
	guide := readRecipe(t, "../docs/guide/manual/deploying.md") + readRecipe(t, "../docs/guide/how-to/operating.md")
	if PartitionsDefault != 64 || ShutdownTimeoutDefault.Seconds() != 30 {
		t.Errorf("the guide says 64 partitions and 30 seconds, the defaults are %d and %v", PartitionsDefault, ShutdownTimeoutDefault)
	}
	for _, text := range []string{"The default, 64, is", "`--shutdown-timeout` (30 seconds)"} {
		if !strings.Contains(guide, text) {
			t.Errorf("the guide does not say %q", text)
		}
	}
}
