//go:build integration

package holdfasttest_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func TestRestartedRunCountsForTheOverlapPolicyOfItsSchedule(t *testing.T) {
	day := func(n int) time.Time { return time.Date(2026, 1, n, 0, 0, 0, 0, time.UTC) }
	id := func(n int) string { return "daily@" + day(n).Format(time.RFC3339) }

	// The run of the 2nd fails, and is open from its restart until noon of the 3rd.
	report := holdfast.NewWorkflow[int, int]("report")
	app := holdfast.NewApp("reports", report.Handle(func(ctx *holdfast.WorkflowContext, _ int) (int, error) {
		if ctx.Now().Before(day(2).Add(6 * time.Hour)) {
			return 0, errFirst
		}
		return 0, ctx.Sleep(day(3).Add(12 * time.Hour).Sub(ctx.Now()))
	}))

	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			c = w.UntilAnswered(c)
			if err := report.PutSchedule(c, "daily", holdfast.Plan{When: holdfast.Cron("0 0 2-4 1 *"), Overlap: holdfast.SkipOverlap}, 0); err != nil {
				w.Fatalf("%v", err)
			}
			w.Sleep(c, day(2).Add(12*time.Hour).Sub(w.Now()))
			if err := report.Restart(c, id(2)); err != nil {
				w.Fatalf("%v", err)
			}
			w.Sleep(c, day(5).Sub(w.Now()))

			var statuses []string
			for n := 2; n <= 4; n++ {
				status, _ := report.Status(c, id(n)) // A skipped time has no run.
				statuses = append(statuses, status.Status)
			}
			if got, want := fmt.Sprintf("%q", statuses), `["completed" "" "completed"]`; got != want {
				w.Fatalf("got the statuses %s, want %s", got, want)
			}
		})
	}, holdfasttest.AllFaults(), holdfasttest.Without(holdfasttest.ClockJump), holdfasttest.Seeds(fulltest.Count(8, 100)))
}
