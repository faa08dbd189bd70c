//go:build integration

package backup

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// The targets begin with checkpoints, and the server converts its data.
func TestKillsLoseNoRowsThatWereCopied(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	killUnderLoad(t, fulltest.Count(3, 6), serveStored(t, dataWithCheckpoints(t)))
}
