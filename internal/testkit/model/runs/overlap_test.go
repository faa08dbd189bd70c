//go:build integration

package runs

import (
	"context"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the family script.Overlaps.

var hourlyReport = holdfast.NewWorkflow[task, task]("report")

// reporter has the program and the operator of a case.
type reporter struct {
	*site
	lengths sync.Map // of the restarted runs, by ID
}

func (r *reporter) app(context.Context) *holdfast.App {
	return holdfast.NewApp("reports", hourlyReport.Handle(func(ctx flow, in task) (task, error) {
		id := ctx.ID()
		lasts, err := holdfast.Step(ctx, "measure", func(context.Context) (time.Duration, error) {
			if lasts, isRestarted := r.lengths.Load(id); isRestarted {
				return lasts.(time.Duration), nil
			}
			r.partner.note(record{event: attempted, request: request{Key: id}})
			return 0, errRefused
		})
		if err != nil {
			return in, err
		}
		return in, ctx.Sleep(lasts)
	}))
}

// restartReports executes a case, which begins at midnight.
func restartReports(s *site) history {
	r := &reporter{site: s}
	r.start(r.app)
	defer r.crash()
	plan := holdfast.Plan{When: holdfast.Cron("0 * * * *"), Overlap: holdfast.SkipOverlap}
	if s.root.Word("overlap") == "wait" {
		plan.Overlap = holdfast.WaitOverlap
	}
	r.must(hourlyReport.PutSchedule(r.client, "hourly", plan, task{}))
	pass(time.Hour + 30*time.Second)

	for _, n := range s.root.Body {
		pass(n.Time("for").Truncate(time.Minute))
		if n.Op == "crash" {
			r.crash()
			r.start(r.app)
		} else {
			r.restartOldest(n)
		}
	}

	pass(4 * time.Hour)
	r.noteAction("the end")
	return history{records: r.partner.recorded()}
}

func (r *reporter) restartOldest(n *script.Node) {
	lasts := n.Time("lasts").Truncate(time.Minute)
	for _, failed := range (history{records: r.partner.recorded()}).all(attempted) {
		if _, isRestarted := r.lengths.LoadOrStore(failed.Key, lasts); !isRestarted {
			r.must(hourlyReport.Restart(r.client, failed.Key))
			r.partner.note(record{event: asleep, request: request{Key: failed.Key, Takes: lasts}})
			return
		}
	}
}
