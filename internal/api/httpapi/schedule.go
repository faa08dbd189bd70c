package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/survey"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/schedule"
)

func scheduleRoutes() []route {
	shown, once := returns("The schedule", "Schedule"), []object{onceHeader}
	action := func(row *operations.Row, operation client.Operation, summary string) route {
		return route{row: row, summary: summary, need: needOperate, takes: once, gives: shown, serve: onSchedule(operation)}
	}
	all := list(operations.ListSchedules, "name", "List the schedules by workflow and id; the default limit is the largest", "Schedules",
		listSchedules, []string{"name", "limit", "after"})
	from := required(filterParameter("since"))
	from["name"] = "from"

	return labelled(RouteOperator, []route{
		all,
		{row: operations.DescribeSchedule, summary: "Return a schedule with its next times",
			need: needOperate, gives: shown, serve: onSchedule(client.DescribeSchedule)},
		{row: operations.PutSchedule, summary: "Store a schedule, or replace the stored one",
			need: needOperate, takes: once, body: requiredBody("One of cron, monthly, every, at and after, with the input of the workflow", planSchema()),
			gives: shown, serve: onSchedule(client.PutSchedule)},
		{row: operations.DeleteSchedule, summary: "Delete a stored schedule",
			need: needOperate, takes: once, gives: changed, serve: onSchedule(client.DeleteSchedule)},
		action(operations.RunSchedule, client.RunSchedule, "Start a run of a schedule now"),
		action(operations.RunScheduleIfIdle, client.RunScheduleIfIdle, "Start a run of a schedule now, unless one is open or waits to start"),
		action(operations.PauseSchedule, client.PauseSchedule, "Let a schedule start no runs"),
		action(operations.ResumeSchedule, client.ResumeSchedule, "End the pause of a schedule"),
		action(operations.DropTimes, client.DropTimes, "Drop the times of a schedule that wait, such as those of a backfill"),
		{row: operations.Backfill, summary: "Start the past times of a schedule, both ends included",
			need: needOperate, takes: []object{onceHeader, from, filterParameter("until"), flagParameter("dry_run", "Only count the times")},
			gives: returns("The times wait or have started", "Backfilled"), serve: backfill},
	})
}

// listSchedules returns the largest page by default, because clients of earlier releases read only the first.
func listSchedules(c call, q msg.Survey) (any, *msg.Error) {
	if c.values.Get("limit") == "" {
		q.Limit = translate.ListLimitMax
	}
	return c.survey.Schedules(c.r.Context(), q)
}

func onSchedule(operation client.Operation) serveFunc {
	return func(c call) (any, *msg.Error) {
		p := c.request(operation)
		return c.askSchedule(&p)
	}
}

func (c *call) askSchedule(p *translate.Parsed) (any, *msg.Error) {
	reply, err := c.ask(p)
	if err != nil {
		return nil, c.withNearestSchedule(c.r.Context(), err, p.Kind, p.Key)
	}
	return reply.Body, nil
}

func backfill(c call) (_ any, err *msg.Error) {
	const want = "a date or time, or a duration before now such as 72h"
	if !c.values.Has("from") {
		return nil, msg.Invalid("?from= is missing: want %s", want)
	}
	var period answer.Period
	if period.DryRun, err = boolean(c.values, "dry_run"); err != nil {
		return nil, err
	}
	for n, end := range []*time.Time{&period.From, &period.Until} {
		if name := []string{"from", "until"}[n]; c.values.Has(name) {
			at, err := c.pastTime(c.values.Get(name))
			if err != nil || at == 1 { // pastTime returns that for all times before 1970
				return nil, queryError(name, c.values.Get(name), "want %s, after 1970", want)
			}
			*end = at.Std()
		}
	}
	p := c.request(client.Backfill)
	p.Body, _ = json.Marshal(period) // the years of msg.Time have a JSON form
	return c.askSchedule(&p)
}

// scheduleTable is the SQL table of schedules.
func (h *Handler) scheduleTable() survey.Table {
	return survey.Table{
		Name: "schedules", Doc: "The schedules of workflows", Identity: 2, Rows: h.scheduleRows,
		Columns: "workflow schedule rule paused# next_run last_run zone stored# overlap catch_up jitter running waiting# skipped# last_error problem",
	}
}

func (h *Handler) scheduleRows(ctx context.Context, only survey.Selection, yield survey.Yield) *msg.Error {
	q := msg.Survey{Kind: only.Kind, Key: only.Key, Limit: translate.ListLimitMax}
	for { // each page begins at a later key
		list, err := h.survey.Schedules(ctx, q)
		if err != nil {
			return err
		}
		for n := range list.Schedules {
			s, next := &list.Schedules[n], any(nil)
			if !s.Next.IsZero() {
				next = msg.TimeOf(s.Next)
			}
			if !yield(s.Workflow, s.ID, s.Rule, survey.Bool(s.Paused), next, survey.Text(s.LastRun), survey.Text(s.Zone), survey.Bool(s.Stored),
				cmp.Or(s.Overlap, "allow"), survey.Text(s.CatchUp), survey.Text(s.Jitter), survey.Text(s.Running), s.Waiting, s.Skipped,
				survey.Text(s.LastError), survey.Text(s.Problem)) {
				return nil
			}
		}
		if list.Next == "" {
			return nil
		}
		q.After, _ = translate.ParsePlace(list.Next) // the list has made it
	}
}

// planSchema returns the schema of an answer.Plan.
func planSchema() object {
	text := func(doc string) object { return described(object{"type": []string{"string", "null"}}, doc) }
	overlap := text("About a time that comes before the last run has ended; default allow")
	overlap["enum"] = []any{nil, ""}
	for _, name := range schedule.Overlaps() {
		overlap["enum"] = append(overlap["enum"].([]any), name)
	}
	return object{"type": "object", "additionalProperties": false, "properties": object{
		"cron": text("Five fields, or a name such as @daily"), "zone": text("The IANA time zone of cron or monthly; default UTC"),
		"monthly": described(object{"type": []string{"integer", "null"}, "minimum": 1, "maximum": 31}, "A day of each month; a shorter month has its last day instead"),
		"time":    text("The time of day of monthly, such as 09:00; default 00:00"),
		"every":   text("A Go duration"), "at": text("An RFC 3339 time"), "after": text("A Go duration"), "overlap": overlap,
		"catch_up": text("A Go duration: all missed times up to this age start; by default only the latest"),
		"jitter":   text("A Go duration: each run starts less than this after its time"),
		"input":    described(object{}, "The input of each run"),
		"input_data": described(object{"type": []string{"object", "null"}, "additionalProperties": false, "properties": object{
			"content_type": text("Of the codec"), "base64": object{"contentEncoding": "base64"},
		}}, "In place of input, for a workflow with a codec"),
	}}
}
