//go:build integration

package attempt

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/frontend/services/registry"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func TestEndlessCommandsStopAtTheLimitsOfTheJournal(t *testing.T) {
	fulltest.Slow(t, "it fills two journals")
	for _, bytes := range []int{0, 600 << 10} {
		newRig(t, registry.Handler{AttemptsMax: 2}, floods(frame(frames.TypeCustom, make([]byte, bytes)))).wantPause("journal")
	}
}
