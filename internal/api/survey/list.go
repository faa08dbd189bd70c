package survey

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/api/translate/pending"
	"github.com/holdfast-io/holdfast/internal/base/plain"
	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/engine/deadletter"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/service/members"
)

const (
	// The longest texts in a row. The description of a run or entity has the whole ones.
	inputBytesMax   = 200
	messageBytesMax = 1000
	// fieldsMax bounds the fields in the summary of an entity, which are the columns of a table.
	fieldsMax = 32
)

// page is a page of a list.
type page struct {
	translate.SurveyPage
	asOf time.Time
}

// page returns the first Limit rows of a survey, with their details unless Depth is DepthPlace.
func (r *Reader) page(ctx context.Context, q msg.Survey) (p page, err *msg.Error) {
	p.asOf = r.asOf(&q)
	p.SurveyPage, err = translate.GatherPage(ctx, q, r.gather)
	if err == nil && q.Depth != msg.DepthPlace {
		p.Rows, err = r.describe(ctx, q, p.Rows)
	}
	return p, err
}

// asOf returns the time up to which a list has its rows.
func (r *Reader) asOf(q *msg.Survey) time.Time {
	now := r.config.Now().UTC()
	if q.Until > 0 {
		return min(q.Until, msg.TimeOf(now)).Std()
	}
	return now
}

func (r *Reader) surveyor() translate.Surveyor {
	return translate.Surveyor{Gather: r.gather, Describe: r.describe, IsPartial: func() bool { return len(r.Coverage().Unavailable) > 0 }}
}

// RunsWithStatus answers a request for which translate.ListsByStatus is true.
func (r *Reader) RunsWithStatus(ctx context.Context, request *client.Request) (*answer.WorkflowPage, *msg.Error) {
	return r.pager.WithStatus(ctx, r.config.Door, r.surveyor(), request, r.config.Now)
}

// Runs returns a page of the runs of all workflows.
func (r *Reader) Runs(ctx context.Context, q translate.RunList) (*answer.RunPage, *msg.Error) {
	q.Subject, q.Depth, q.Counted = msg.SubjectRuns, msg.DepthSummary, true
	q.FromIndex = true
	q.Now = r.config.Now()
	asOf := r.asOf(&q.Survey)

	var mutex sync.Mutex
	shown := map[msg.Ref]answer.Run{}
	s := r.surveyor()
	s.Describe = func(ctx context.Context, q msg.Survey, rows []msg.Row) ([]msg.Row, *msg.Error) {
		return r.describeWith(ctx, q, rows, func(row *msg.Row) {
			run := r.runOf(ctx, row)
			mutex.Lock()
			defer mutex.Unlock()
			shown[row.Ref] = run
		})
	}
	p, next, err := r.pager.Page(ctx, s, q)
	if err != nil {
		return nil, err
	}
	runs := each(p.Rows, func(row *msg.Row) answer.Run { return shown[row.Ref] })
	return &answer.RunPage{Coverage: r.Coverage(), Workflows: runs, Total: p.Total, Counts: runCounts(p.Tallies), AsOf: asOf, Next: next}, nil
}

func (r *Reader) runOf(ctx context.Context, row *msg.Row) answer.Run {
	w := row.Workflow
	run := answer.Run{
		Name: row.Ref.Kind, ID: row.Ref.Key, Run: uint64(w.Run), Status: w.ShownStatus(), Condition: row.Condition.String(),
		StartedAt: timeOf(w.StartedAt), EndedAt: timeOf(w.EndedAt), Input: r.short(row.Input), Cause: causeText(row.Cause), LaterPass: w.Follows,
	}
	if !w.Status.Ended() {
		run.Cancelling = w.Cancelling
		run.WaitsFor = waitsOf(row, r.holdupsOf(ctx, row, true), pending.RequestsOf(r.config.Door.Describe().Kinds, row.Ref.Kind))
	}
	run.Handler = translate.HandlerOf(row)
	failure, task := failureOf(row)
	if failure == nil {
		failure = translate.CauseOfPause(row)
	}
	if failure != nil {
		run.Error = new(errorOf(failure))
		run.Expected = w.Status == msg.WorkflowFailed && scan.IsExpected(r.config.Door.Describe().Expected, failure)
	}
	if task != nil {
		run.Activity, run.Attempts, run.NextTry = task.Activity, int(task.Attempt)-1, timeOf(task.Due)
	}
	return run
}

// failureOf returns the last error of a run, and the task that has it. Both may be nil.
func failureOf(row *msg.Row) (*msg.Error, *msg.Task) {
	if row.Workflow.Status.Ended() {
		return row.Workflow.Err, nil
	}
	if row.Parked != nil {
		return msg.Errorf(msg.CodeFailed, "%s", row.Parked.Reason), nil
	}
	for n := range row.Tasks {
		if t := &row.Tasks[n]; t.Err != nil {
			return t.Err, t
		}
	}
	return nil, nil
}

// runCounts returns the tallies of runs, by name and condition.
func runCounts(tallies []msg.Tally) []answer.RunCount {
	counts := []answer.RunCount{}
	for _, t := range tallies {
		if t.Cause == 0 && t.Condition != msg.ConditionNone {
			counts = append(counts, answer.RunCount{Name: t.Kind, Condition: t.Condition.String(), Count: t.Count, Oldest: timeOf(t.First)})
		}
	}
	sorting.Slice(counts, func(a, b answer.RunCount) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Condition, b.Condition))
	})
	return counts
}

// Parked returns a page of the parked entities and runs.
func (r *Reader) Parked(ctx context.Context, q msg.Survey) (*answer.ParkedPage, *msg.Error) {
	q.Subject, q.Depth = msg.SubjectParked, msg.DepthSummary
	p, err := r.page(ctx, q)
	if err != nil {
		return nil, err
	}
	return &answer.ParkedPage{Coverage: r.Coverage(), Total: p.Total, AsOf: p.asOf, Next: p.Cursor(), Parked: each(p.Rows, func(row *msg.Row) answer.ParkedEntity {
		e := answer.ParkedEntity{
			Kind: row.Ref.Kind, Key: row.Ref.Key, Workflow: r.isWorkflow(row.Ref.Kind), Cause: causeText(row.Cause), Attempts: int(row.Faults),
			Parked: answer.Parked{Reason: row.Parked.Reason, Since: row.Time.Std(), Waiting: row.Waiting, Unfit: row.Parked.Unfit},
		}
		if row.Handler != "" {
			e.Message = &answer.StoppedAt{Handler: row.Handler, Sender: refText(row.Sender), Input: r.short(translate.InputOf(row.Ref, row.Handler, row.Input))}
		}
		return e
	})}, nil
}

// DeadLetters returns a page of the dead letters.
func (r *Reader) DeadLetters(ctx context.Context, q msg.Survey) (*answer.DeadLetterPage, *msg.Error) {
	q.Subject, q.Depth = msg.SubjectDeadLetters, msg.DepthSummary
	p, err := r.page(ctx, q)
	if err != nil {
		return nil, err
	}
	return &answer.DeadLetterPage{Coverage: r.Coverage(), Total: p.Total, AsOf: p.asOf, Next: p.Cursor(), DeadLetters: each(p.Rows, func(row *msg.Row) answer.DeadLetter {
		d, m := row.DeadLetter, &row.DeadLetter.Message
		letter := answer.DeadLetter{
			ID: d.ID.String(), Kind: row.Ref.Kind, Key: row.Ref.Key, Handler: m.Handler, Input: r.value(translate.InputOf(row.Ref, m.Handler, m.Payload)),
			Reason: deadletter.Reason(d), Time: d.Time.Std(), Sender: refText(m.Sender), Cause: causeText(row.Cause),
		}
		if len(d.State.Body) > 0 {
			letter.State = r.value(translate.Redact(row.Ref, d.State))
		}
		translate.UnwrapLetter(r.config.Door.Describe().Kinds, &letter, m)
		return letter
	})}, nil
}

// Timers returns a page of the reminders, timers and delayed messages.
func (r *Reader) Timers(ctx context.Context, q msg.Survey) (*answer.TimerPage, *msg.Error) {
	q.Subject, q.Descending = msg.SubjectTimers, false
	p, err := r.page(ctx, q)
	if err != nil {
		return nil, err
	}
	return &answer.TimerPage{Coverage: r.Coverage(), Total: p.Total, Next: p.Cursor(), Timers: each(p.Rows, func(row *msg.Row) answer.Timer {
		reminder := &row.Reminders[0]
		t := answer.Timer{
			Type: row.Condition.String(), Kind: row.Ref.Kind, Key: row.Ref.Key, Workflow: r.isWorkflow(row.Ref.Kind),
			Name: row.Name, Handler: reminder.Handler, Due: row.Time.Std(), Cron: reminder.Schedule.Cron,
		}
		if reminder.Schedule.Every > 0 {
			t.Every = reminder.Schedule.Every.String()
		}
		return t
	})}, nil
}

// Entities returns a page of the keys of a kind that have a prefix and follow a key.
func (r *Reader) Entities(ctx context.Context, kind, prefix, after string, limit int, details bool) (*answer.KeyPage, *msg.Error) {
	q := msg.Survey{Subject: msg.SubjectEntities, Kind: r.storedKind(kind), Prefix: prefix, Limit: limit}
	if _, known := r.formOf(q.Kind); !known && msg.ValidName(kind) == nil { // it may be retired
		if _, err := r.gather(ctx, msg.Survey{Subject: msg.SubjectParked, Kind: kind, Limit: 1}); err != nil {
			return nil, err
		}
	}
	if form, known := r.formOf(q.Kind); !known || form == msg.FormWorkflow || r.shownKind(q.Kind) != kind {
		return nil, msg.NotFound("%.100q is not a kind of entities: %s/v1/kinds lists them", kind, r.suggestion(ctx, kind, false))
	}
	q.After.Ref = msg.Ref{Kind: q.Kind, Key: after}
	p, err := r.page(ctx, q)
	if err != nil {
		return nil, err
	}
	keys := &answer.KeyPage{Entities: each(p.Rows, func(row *msg.Row) string { return row.Ref.Key }), Next: p.Last.Ref.Key}
	if details {
		if keys.Details, err = r.summariesOf(ctx, q, p.Rows); err != nil {
			return nil, err
		}
		keys.Entities = each(keys.Details, func(e *answer.EntitySummary) string { return e.Key })
	}
	keys.Coverage = r.Coverage()
	return keys, nil
}

// summariesOf describes the entities of a page that still exist. Their states together need not fit into memory.
func (r *Reader) summariesOf(ctx context.Context, q msg.Survey, places []msg.Row) ([]answer.EntitySummary, *msg.Error) {
	q.Depth = msg.DepthSummary
	summaries := make([]answer.EntitySummary, 0, len(places))
	err := r.describeEach(ctx, q, places, func(row *msg.Row) *msg.Error {
		summaries = append(summaries, r.summaryOf(row))
		return nil
	})
	return summaries, err
}

func (r *Reader) summaryOf(row *msg.Row) answer.EntitySummary {
	state, _ := r.state(row) // then it has no fields, and its own page has the error
	if form, _ := r.formOf(row.Ref.Kind); form == msg.FormMachine {
		state = maps.Collect(members.All(state))["data"]
	}
	return answer.EntitySummary{
		Key: row.Ref.Key, Version: uint64(row.Version), Bytes: int64(row.Bytes), TouchedAt: timeOf(row.Touched),
		Waiting: row.Waiting, Parked: row.Parked != nil, Fields: scalarsOf(state),
	}
}

// state returns the state of an entity as JSON.
func (r *Reader) state(row *msg.Row) (json.RawMessage, *msg.Error) {
	v := r.view(row.Ref.Kind)
	switch {
	case row.State == nil, v != nil && row.Partial:
		return nil, tooLarge(row)
	case v == nil && row.Partial && isJSON(row.State.Root) && !plain.IsDeeper(row.State.Root.Body, plain.ShownLevelsMax) && len(row.State.Root.Body) > 0:
		return row.State.Root.Body, nil // it may be too large for a copy in each row
	case v == nil && row.Partial:
		return translate.StateJSON(row.State)
	case v == nil:
		state, _ := r.config.Door.Describe().Present.StateOf(row.Ref, row.State) // the page of the entity has the error
		return translate.StateJSON(state)
	}
	state, err := v.Show(row.Ref, row.State)
	if err != nil {
		return nil, msg.Errorf(msg.CodeFailed, "show %s: %v", row.Ref, err)
	}
	return state, nil
}

func tooLarge(row *msg.Row) *msg.Error {
	return msg.Errorf(msg.CodePayloadTooLarge, "%s has %d bytes, the limit is %d: select others by = on the first two columns", row.Ref, row.Bytes, scan.StateBytesMax)
}

// scalarsOf returns the numbers, booleans and strings among the members of a state. A state that
// is one of these itself has the name "value".
func scalarsOf(state json.RawMessage) []answer.Field {
	fields := []answer.Field{}
	if state = bytes.TrimSpace(state); len(state) > 0 && state[0] != '{' {
		return appendScalar(fields, "value", state)
	}
	for name, value := range members.All(state) {
		if fields = appendScalar(fields, name, value); len(fields) == fieldsMax {
			break
		}
	}
	return fields
}

func appendScalar(fields []answer.Field, name string, value json.RawMessage) []answer.Field {
	if len(value) > inputBytesMax && value[0] == '"' {
		value = answer.AppendString(nil, shorten(headOf(value, inputBytesMax), inputBytesMax))
	}
	if value[0] == '{' || value[0] == '[' || value[0] == 'n' || !json.Valid(value) {
		return fields
	}
	return append(fields, answer.Field{Name: name, Value: slices.Clone(value)}) // a slice would keep the whole state
}

func isJSON(p msg.Payload) bool {
	return p.ContentType == "" || p.ContentType == translate.ContentTypeJSON
}

// value returns a payload as JSON.
func (r *Reader) value(p msg.Payload) json.RawMessage {
	value, _ := translate.StateJSON(&msg.Snapshot{Root: p}) // only maps and lists can be too large
	return value
}

// short returns the beginning of the JSON text of a payload.
func (r *Reader) short(p msg.Payload) string {
	if len(p.Body) == 0 {
		return ""
	}
	if len(p.Body) > inputBytesMax && isJSON(p) { // only the beginning is copied
		return shorten(string(p.Body[:inputBytesMax+1]), inputBytesMax)
	}
	return shorten(string(r.value(p)), inputBytesMax)
}

func shorten(text string, bytesMax int) string {
	if len(text) <= bytesMax {
		return text
	}
	return strings.ToValidUTF8(text[:bytesMax], "") + "…"
}

func errorOf(e *msg.Error) answer.Error {
	if e == nil {
		return answer.Error{Code: msg.CodeFailed, Message: "the retention of the run has ended"}
	}
	return answer.Error{Code: e.Code, Message: shorten(e.Message, messageBytesMax), Also: e.Also}
}

func causeText(c msg.Cause) string {
	if c == 0 {
		return ""
	}
	return fmt.Sprintf("%016x", uint64(c))
}

// ParseCause returns the cause with a text, and reports whether the text is valid.
func ParseCause(text string) (msg.Cause, bool) {
	c, err := strconv.ParseUint(text, 16, 64)
	return msg.Cause(cmp.Or(c, 2)), err == nil && len(text) == 16 // 0 would match all
}

func refText(ref msg.Ref) string {
	if ref.Kind == "" {
		return ""
	}
	return ref.String()
}

func timeOf(t msg.Time) time.Time {
	if t == 0 {
		return time.Time{}
	}
	return t.Std()
}

// each converts the elements of a list. The result is never nil, which JSON has as null.
func each[From, To any](list []From, convert func(*From) To) []To {
	converted := make([]To, len(list))
	for n := range list {
		converted[n] = convert(&list[n])
	}
	return converted
}
