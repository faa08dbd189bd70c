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
			if runs != 3 {
				w.Fatalf("got %d runs of one o'clock, want 3", runs)
			}
		})
	}, holdfasttest.Seeds(3), holdfasttest.Faults(holdfasttest.Crash))
}

func TestBackfillWaitsForRoomInAFullQueue(t *testing.T) {
	narrow, report := holdfast.NewQueue("narrow"), holdfast.NewWorkflow[int, int]("report")
	app := holdfast.NewApp("reports", narrow.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1, Backlog: 1}}),
		report.Handle(func(ctx *holdfast.WorkflowContext, minutes int) (int, error) {
			_ = ctx.Sleep(time.Duration(minutes) * time.Minute)
			return 0, holdfast.ErrResourceExhausted // it looks like a refusal
		}),
		report.InQueue(narrow, func(int) holdfast.Ticket { return holdfast.Ticket{} }))
	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			c, from := w.UntilAnswered(c), time.Date(2025, 12, 24, 3, 0, 0, 0, time.UTC)
			_, _ = report.Submit(c, "runs", 10)
			_, _ = report.Submit(c, "waits", 0)
			_ = report.PutSchedule(c, "s", holdfast.Plan{When: holdfast.Cron("0 3 * * *"), Overlap: holdfast.WaitOverlap}, 0)
			if n, err := report.Backfill(c, "s", from, time.Time{}); n != 8 {
				w.Fatalf("got %d times, %v; want 8", n, err)
			}
			w.Sleep(c, time.Hour)
			for day := range 8 {
				if _, err := report.Status(c, "s@"+from.AddDate(0, 0, day).Format(time.RFC3339)); err != nil {
					w.Fatalf("day %d has no run: %v", day, err)
				}
			}
		})
	}, holdfasttest.Seeds(3), holdfasttest.Faults(holdfasttest.Crash))
}
