package shop

import (
	"strings"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/tally"
)

// A schedule files a report each second. It catches up, so no time may be missing.

var (
	report = holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("report")
	file   = holdfast.NewActivity[string, holdfast.Void]("file")
)

const reportPeriod = time.Second

func scheduleParts(p *process) []holdfast.Part {
	return []holdfast.Part{
		report.Handle(holdfast.NoInput(func(ctx *holdfast.WorkflowContext) (holdfast.Void, error) { return file.Call(ctx, ctx.ID()) })).
			Retain(p.retention),
		file.Handle(p.calling("file", 100*time.Millisecond), p.options()...),
	}
}

func scheduleTraffic(d *Day) {
	const name = "report"
	plan := holdfast.Plan{When: holdfast.Every(reportPeriod), CatchUp: time.Hour}
	if !d.request("schedule", name, func() error { return report.PutSchedule(d.client, name, plan, holdfast.Void{}) }) {
		return
	}
	if !d.await("the first report", func() bool { return d.Partner.lowestKey("file") != "" }) {
		return
	}
	due, err := time.Parse(time.RFC3339Nano, strings.TrimPrefix(d.Partner.lowestKey("file"), name+"@"))
	if err != nil {
		d.Tally.Add(tally.WrongBooks, time.Now(), "the ID of the first report: %v", err)
		return
	}
	for ; d.isOpen() || due.Before(d.closedAt); due = due.Add(reportPeriod) {
		id := name + "@" + due.Format(time.RFC3339Nano)
		if !d.await(id, func() bool { return d.Partner.has("file", id) }) {
			return
		}
		if _, ok := finish(d, report, id, due.Local(), nil); ok {
			d.Tally.Measure("run: scheduled report", due.Local())
		}
	}
	d.request("schedule", name, func() error { return report.DeleteSchedule(d.client, name) })
}
