package holdfasttest_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

func TestReminderInAZoneFiresWhenTheGapEnds(t *testing.T) {
	alarms := holdfast.NewEntity[[]string]("alarm")
	set, ring := holdfast.NewUpdate[int, []string](alarms, "set"), holdfast.NewUpdate[int, int](alarms, "ring")
	app := holdfast.NewApp("alarms",
		set.Handle(func(ctx *holdfast.UpdateContext[[]string], _ int) ([]string, error) {
			ring.Remind(ctx, "night", holdfast.CronIn("Europe/Berlin", "30 2 * * *"), 0)
			return ctx.State, nil
		}),
		ring.Handle(func(ctx *holdfast.UpdateContext[[]string], _ int) (int, error) {
			ctx.State = append(ctx.State, ctx.Now().UTC().Format("2 15:04"))
			return 0, nil
		}))
	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			_, _ = set.Call(c, "a", 0)
			w.Sleep(c, 20*time.Hour)
			if got, err := set.Call(c, "a", 0); !slices.Equal(got, []string{"28 01:00"}) {
				w.Fatalf("the alarm has rung at %v, %v", got, err)
			}
		})
	}, holdfasttest.Seeds(1), holdfasttest.StartAt(time.Date(2027, 3, 27, 12, 0, 0, 0, time.UTC)))
}

// TestScheduleContinuesAfterAQueueRefusesItsRun has three schedules, and a queue with room for two runs.
func TestScheduleContinuesAfterAQueueRefusesItsRun(t *testing.T) {
	narrow, report := holdfast.NewQueue("narrow"), holdfast.NewWorkflow[int, int]("report")
	app := holdfast.NewApp("reports", narrow.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1, Backlog: 1}}),
		report.Handle(func(ctx *holdfast.WorkflowContext, _ int) (int, error) { return 0, ctx.Sleep(10 * time.Minute) }),
		report.InQueue(narrow, func(int) holdfast.Ticket { return holdfast.Ticket{} }))
	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			ids, runs := []string{"a", "b", "c"}, 0
			for n, id := range ids { // all at one o'clock, and each alone later
				plan := holdfast.Plan{When: holdfast.Cron(fmt.Sprintf("0 1,%d * * *", n+2)), Overlap: holdfast.WaitOverlap}
				if err := report.PutSchedule(c, id, plan, 0); err != nil {
					w.Fatalf("%v", err)
				}
			}
			w.Sleep(c, 5*time.Hour)
			for n, id := range ids {
				if _, err := report.Result(c, id+"@2026-01-01T01:00:00Z"); err == nil {
					runs++
				}
				if _, err := report.Result(c, fmt.Sprintf("%s@2026-01-01T0%d:00:00Z", id, n+2)); err != nil {
					w.Fatalf("schedule %s has not continued: %v", id, err)
				}
			}
			if runs != 2 {
				w.Fatalf("got %d runs at one o'clock, want 2", runs)
			}
		})
	}, holdfasttest.Seeds(3), holdfasttest.Faults(holdfasttest.Crash))
}
