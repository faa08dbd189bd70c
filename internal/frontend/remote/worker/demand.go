package worker

import (
	"context"
	"encoding/json"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/idle"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/node/demand"
)

// ReportDemand tells the server about the work at a gate, until ctx or the session ends: regularly, and at once
// when work comes after a pause.
func (w *Worker) ReportDemand(ctx context.Context, g *idle.Gate) {
	for reported, warned := uint64(0), false; ; {
		count, entered := g.Count()
		report := demand.Report{Count: count, Active: count > 0 || entered != reported}
		body, _ := json.Marshal(report) // a number and a truth value have a JSON form
		a, err := w.DoRequest(ctx, &remote.Request{Kind: remote.RequestCall, Name: demand.ReportName, Body: body})
		if err != nil {
			return
		}
		if a.Result.Failure != "" && !warned {
			warned = true
			w.config.Logger.Warn("the server refuses a report of demand", "error", a.Result.Failure)
		}

		var demanded <-chan struct{}
		reported = entered
		if !report.Active {
			demanded = g.Demanded()
		}
		select {
		case <-demanded:
		case <-time.After(demand.ReportEvery):
		case <-ctx.Done():
			return
		}
	}
}
