package cli

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// An operator looks up the format before an upgrade, so the server has the last release, and may have no store.
func TestOverviewShowsTheFormatOfAServerWithCheckpoints(t *testing.T) {
	var printed strings.Builder
	printStore(&printed, &answer.Overview{Format: 2})
	if got := printed.String(); got != "format\t2\n" {
		t.Errorf("got %q, want format 2", got)
	}
}
