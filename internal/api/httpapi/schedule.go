package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/survey"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/schedule"
)

// scheduleActions has the summaries of the handlers of a schedule that operators call without an input.
var scheduleActions = map[string]string{
	program.ScheduleRun: "Start a run of a schedule now", program.SchedulePause: "Let a schedule start no runs", program.ScheduleResume: "End the pause of a schedule",
	program.ScheduleDrop: "Drop the times of a schedule that wait, such as those of a backfill",
}

var scheduleFilters = []string{"name", "limit", "after"}

// listSchedules serves GET /v1/schedules. The default is the largest page, because clients of earlier
// releases read only the first.
func (h *Handler) listSchedules(w http.ResponseWriter, r *http.Request) int {
	return serveList(h, w, r, scheduleFilters, func(ctx context.Context, q msg.Survey) (*answer.Schedules, *msg.Error) {
		if r.URL.Query().Get("limit") == "" {
			q.Limit = translate.ListLimitMax
		}
		return h.survey.Schedules(ctx, q)
	})
}

// serveSchedule serves /v1/schedules/{workflow}/{id} and the paths below it.
func (h *Handler) serveSchedule(w http.ResponseWriter, r *http.Request, path segments) int {
	p, action := translate.Parsed{Request: client.Request{Kind: path.text(0), Key: path.text(1)}}, path.escaped[2]
	switch {
	case path.count == 2 && isGet(r):
		p.Operation = client.DescribeSchedule
	case path.count == 2 && r.Method == http.MethodPut:
		p.Operation = client.PutSchedule
	case path.count == 2 && r.Method == http.MethodDelete:
		p.Operation = client.DeleteSchedule
	case path.count == 2:
		return refuseMethod(w, r, http.MethodGet, http.MethodHead, http.MethodPut, http.MethodDelete)
	case path.count != 3 || scheduleActions[action] == "" && action != program.ScheduleBackfill:
		return writeError(w, unknownPath(r.URL.EscapedPath()))
	case r.Method != http.MethodPost:
		return refuseMethod(w, r, http.MethodPost)
	case action == program.ScheduleBackfill:
		p.Operation = client.Backfill
	default:
		p.Operation, p.Handler = client.Call, action
	}
	if err := h.parseSchedule(w, r, &p); err != nil {
		return writeError(w, err)
	}
	reply, err := translate.ExchangeSchedule(r.Context(), h.door, &p, h.now)
	switch {
	case err != nil:
		return writeError(w, h.withNearestSchedule(r.Context(), err, p.Kind, p.Key))
	case p.Operation == client.DeleteSchedule:
		return writeAnswer(w, http.StatusNoContent, &translate.Result{})
	}
	return writeJSON(w, http.StatusOK, reply.Body)
}

// parseSchedule adds the headers to a request about a schedule, and its body or parameters.
func (h *Handler) parseSchedule(w http.ResponseWriter, r *http.Request, p *translate.Parsed) *msg.Error {
	if p.Operation == client.Backfill {
		return cmp.Or(h.parsePeriod(r, p), h.parse(r, p))
	}
	if _, err := parameters(r); err != nil {
		return err
	}
	if p.Operation == client.PutSchedule {
		return h.parseWithBody(w, r, p)
	}
	return h.parse(r, p)
}

func (h *Handler) parsePeriod(r *http.Request, p *translate.Parsed) *msg.Error {
	const want = "a date or time, or a duration before now such as 72h"
	values, err := parameters(r, "from", "until", "dry_run")
	if err != nil {
		return err
	}
	if !values.Has("from") {
		return msg.Invalid("?from= is missing: want %s", want)
	}
	var period answer.Period
	if period.DryRun, err = boolean(values, "dry_run"); err != nil {
		return err
	}
	for n, end := range []*time.Time{&period.From, &period.Until} {
		if name := []string{"from", "until"}[n]; values.Has(name) {
			at, err := h.pastTime(values.Get(name))
			if err != nil || at == 1 { // pastTime returns that for all times before 1970
				return queryError(name, values.Get(name), "want %s, after 1970", want)
			}
			*end = at.Std()
		}
	}
	p.Body, _ = json.Marshal(period) // the years of msg.Time have a JSON form
	return nil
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
		q.After, _ = survey.ParseCursor(list.Next) // the list has made it
	}
}

// addSchedules adds the paths of schedules to the OpenAPI document.
func addSchedules(paths object) {
	const path = "/v1/schedules/{workflow}/{id}"
	one, shown := []object{pathParameter("workflow"), pathParameter("id")}, func() object {
		return object{"200": jsonResponse("The schedule", reference("Schedule"))}
	}
	changes := slices.Concat(one, []object{parameterRef("IdempotencyKey")})
	paths["/v1/schedules"] = object{"get": serverOperation("schedules", "List the schedules by workflow and id; the default limit is the largest",
		object{"200": jsonResponse("A page of schedules", reference("Schedules"))}, append(filterParameters(scheduleFilters), parameterRef("Partial"))...)}
	put := serverOperation("schedule.put", "Store a schedule, or replace the stored one", shown(), changes...)
	put["requestBody"] = described(object{"required": true, "content": jsonContent(planSchema())}, "One of cron, monthly, every, at and after, with the input of the workflow")
	paths[path] = object{
		"get": serverOperation("schedule", "Return a schedule with its next times", shown(), one...), "put": put,
		"delete": serverOperation("schedule.delete", "Delete a stored schedule", object{"204": emptyResponse("The change is durable")}, changes...),
	}
	for action, summary := range scheduleActions {
		paths[path+"/"+action] = object{"post": serverOperation("schedule."+action, summary, shown(), changes...)}
	}
	from := filterParameter("since")
	from["name"], from["required"] = "from", true
	dryRun := described(queryParameter("dry_run", object{"type": "boolean"}), "Only count the times")
	paths[path+"/backfill"] = object{"post": serverOperation("schedule.backfill", "Start the past times of a schedule, both ends included",
		object{"200": jsonResponse("The times wait or have started", reference("Backfilled"))}, slices.Concat(changes, []object{from, filterParameter("until"), dryRun})...)}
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
