//go:build integration

package scenarios

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: a timer of an earlier run that waits behind a signal leaves the next run's timer of the same step alone.

func TestTimerOfARestartedRunOutlastsThatOfTheEarlierRun(t *testing.T) {
	onScopeSite(t, func(s *scopeSite) {
		s.run(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
			return "woken", ctx.Sleep(5 * time.Second)
		})
		s.until(1)
		s.must(scopedFlow.Pause(s.client, "x"))
		s.wordAt(2)
		s.until(10)
		s.must(scopedFlow.Restart(s.client, "x"))
		s.wantResult("woken")
		s.note("the run ends")
		s.wantNotes("the run ends at 15s")
	})
}
