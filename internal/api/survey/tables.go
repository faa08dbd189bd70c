package survey

import (
	"context"
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/engine/deadletter"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// TimeLayout is the form of times in SQL, that of SQLite's datetime with milliseconds.
const TimeLayout = "2006-01-02 15:04:05.000"

// SQL runs a query over tables. The parameters of its question marks have the names 1, 2 and so on.
// Package query implements it.
type SQL func(ctx context.Context, tables []Table, text string, parameters map[string]json.RawMessage) (*answer.Rows, *msg.Error)

// Table is a table of SQL queries.
type Table struct {
	Name, Doc string
	// Columns has the names of the columns, with spaces between them. Those of numbers end with #;
	// the others have texts.
	Columns string
	// Identity is the number of first values that identify a row. The last of them may have no column.
	Identity int
	// Rows yields rows until yield returns false. A value is nil, an int64, a float64, a string or a msg.Time.
	Rows func(ctx context.Context, s Selection, yield Yield) *msg.Error
	// Sorted means that Rows yields in the order of the first two columns, and obeys Selection.Range.
	Sorted bool
	// Chronicle is a column of times by which Rows obeys Selection.Order. It may be empty.
	Chronicle string
	// Indexed has the columns by which Rows selects exactly when it has an order.
	Indexed []string
}

// Yield receives the values of a row, and reports whether it wants more.
type Yield func(values ...any) bool

// Names returns the names of the columns.
func (t *Table) Names() []string { return strings.Fields(strings.ReplaceAll(t.Columns, "#", "")) }

// Tables returns the tables of the state of the partitions.
func (r *Reader) Tables() []Table {
	return []Table{
		{Name: "workflows", Doc: "The latest run of each workflow and id, until its retention ends",
			Columns: "name id run# status condition started_at ended_at duration_ms# code_version input result error_code error cause activity attempts# next_try bytes# progress" + holdupColumns + " attributes", Identity: 2, Rows: r.workflowRows,
			Chronicle: startedAt, Indexed: []string{"name", "status", "condition", startedAt}},
		{Name: "steps", Doc: "The steps of these runs",
			Columns: "workflow id number# kind name status started_at ended_at duration_ms# attempts# result error_code error" + holdupColumns + " label", Identity: 3, Rows: r.stepRows},
		{Name: "activities", Doc: "The activities of workflows and entities that have no outcome yet",
			Columns: "kind key run# step# name status attempts# started_at next_try deadline error_code error" + holdupColumns, Identity: 4, Rows: r.activityRows},
		{Name: "entities", Doc: "The entities, with their state as JSON", Columns: "kind key version# bytes# touched_at waiting# parked state", Identity: 2, Rows: r.entityRows},
		{Name: "promises", Doc: "The promises that are neither resolved nor rejected", Columns: "workflow id step# promise created_at label", Identity: 3, Rows: r.promiseRows},
		{Name: "locks", Doc: "The locks, with a row for each holder", Columns: "kind key workflow id run# shared# since waiting#", Identity: 5, Rows: r.lockRows},
		{Name: "dead_letters", Doc: "The messages that are not retried", Columns: "kind key id handler sender input reason cause time", Identity: 3, Rows: r.deadLetterRows},
		{Name: "timers", Doc: "The reminders, timers of workflows and delayed messages", Columns: "kind key type name handler due", Identity: 4, Rows: r.timerRows,
			Chronicle: due, Indexed: []string{"kind", "type", due}},
	}
}

// errEnough ends a walk without an error.
var errEnough = msg.Errorf(msg.CodeCancelled, "the query needs no more rows")

// row yields a row, and returns errEnough if it is the last one that is wanted.
func (y Yield) row(values ...any) *msg.Error {
	if !y(values...) {
		return errEnough
	}
	return nil
}

// walk visits the rows of one partition after the other, each in a view.
func (r *Reader) walk(ctx context.Context, s Selection, q msg.Survey, visit func(*msg.Row) *msg.Error) (stopped *msg.Error) {
	q.Kind, q.Key, q.View = s.Kind, s.Key, rand.Uint64()|1
	q.KeyMin, q.KeyMax = s.keys()
	for partitions := 1; int(q.Partition) < partitions && stopped == nil; q.Partition++ {
		err := r.slices(ctx, new(q), func(f *msg.Findings) bool {
			partitions = f.Partitions
			for n := 0; n < len(f.Rows) && stopped == nil; n++ {
				stopped = visit(&f.Rows[n])
			}
			return stopped == nil
		})
		if err != nil {
			return err
		}
	}
	if stopped == errEnough {
		return nil
	}
	return stopped
}

func (r *Reader) workflowRows(ctx context.Context, s Selection, y Yield) *msg.Error {
	conditions, possible := conditionsOf(&s)
	if !possible {
		return nil
	}
	q := msg.Survey{Depth: msg.DepthHeader, Conditions: conditions}
	q.Since, q.Until = s.period(startedAt)

	return r.walkRuns(ctx, s, q, func(row *msg.Row) *msg.Error {
		w := row.Workflow
		var activity, attempts, next, progress any
		if w.Progress != nil {
			progress = r.payload(*w.Progress)
		}
		failure, task := failureOf(row)
		if task != nil {
			activity, attempts, next = task.Activity, int64(task.Attempt)-1, instant(task.Due)
		}
		code, message := errorValues(failure)
		held := r.selectedHoldups(ctx, s, &msg.Row{Place: row.Place, Detail: &msg.Detail{Workflow: w}})[msg.TaskName{}] // without its tasks
		return y.row(append(held.after(row.Ref.Kind, row.Ref.Key, int64(w.Run), w.ShownStatus(), row.Condition.String(),
			instant(w.StartedAt), instant(w.EndedAt), milliseconds(w.StartedAt, w.EndedAt), Text(w.CodeVersion), r.payload(row.Input), r.payload(w.Output),
			code, message, Text(causeText(row.Cause)), activity, attempts, next, int64(row.Bytes), progress), attributesOf(w))...)
	})
}

// attributesOf returns the attributes of a run as a JSON object, or nil.
func attributesOf(w *msg.Workflow) any {
	own := w.OwnAttributes()
	if len(own) == 0 {
		return nil
	}
	var text []byte
	for _, a := range own {
		text = append(append(answer.AppendString(append(text, ','), a.Name), ':'), a.Value...)
	}
	return "{" + string(text[1:]) + "}"
}

// walkJournals visits the runs in some conditions with their journals.
func (r *Reader) walkJournals(ctx context.Context, s Selection, conditions uint32, visit func(*msg.Row, []step) *msg.Error) *msg.Error {
	return r.walkRuns(ctx, s, msg.Survey{Depth: msg.DepthAll, Conditions: conditions}, func(row *msg.Row) *msg.Error {
		if row.Partial {
			return tooLarge(row)
		}
		j, err := journalOf(row)
		if err != nil {
			return err
		}
		return visit(row, j.steps)
	})
}

func (r *Reader) stepRows(ctx context.Context, s Selection, y Yield) *msg.Error {
	return r.walkJournals(ctx, s, 0, func(row *msg.Row, steps []step) (err *msg.Error) {
		tasks, held := map[msg.StepNumber]*msg.Task{}, r.selectedHoldups(ctx, s, row)
		for n := range row.Tasks {
			if t := &row.Tasks[n]; t.Run == row.Workflow.Run && t.StoppedAt == 0 {
				tasks[t.Step] = t
			}
		}
		for n := 0; n < len(steps) && err == nil; n++ {
			x := &steps[n]
			var attempts any
			code, message := errorValues(x.Err)
			if t := tasks[msg.StepNumber(n+1)]; t != nil {
				attempts = int64(t.Attempt) - 1
				code, message = errorValues(t.Err)
			} else if (x.Kind == msg.StepActivity || x.Kind == msg.StepLocal) && x.ended > 0 {
				attempts = int64(x.retries)
			}
			name := msg.TaskName{Run: row.Workflow.Run, Step: msg.StepNumber(n + 1)}
			values := held[name].after(row.Ref.Kind, row.Ref.Key, int64(n+1), x.Kind.String(), Text(x.Name), x.status(row.Workflow),
				instant(x.began), instant(x.ended), milliseconds(x.began, x.ended), attempts, r.payload(x.Output), code, message)
			err = y.row(append(values, x.label())...)
		}
		return err
	})
}

// label returns the value of the column label.
func (s *step) label() any {
	if s.Label == "" {
		return nil
	}
	return Text(s.Label)
}

func (s *step) status(w *msg.Workflow) string {
	switch {
	case s.stopped:
		return "cancelled"
	case s.Err != nil:
		return "failed"
	case s.ended > 0:
		return "completed"
	case s.Kind == msg.StepSend:
		return "sent"
	case w.Status.Ended():
		return "abandoned"
	}
	return "pending"
}

func (r *Reader) promiseRows(ctx context.Context, s Selection, y Yield) *msg.Error {
	return r.walkJournals(ctx, s, scan.Active, func(row *msg.Row, steps []step) (err *msg.Error) {
		for _, number := range row.Workflow.Promises {
			if id := row.Workflow.Promise(row.Ref, number); err == nil && int(number) <= len(steps) {
				id = id.WithTag(steps[number-1].Output.Body)
				err = y.row(row.Ref.Kind, row.Ref.Key, int64(number), id.String(), instant(steps[number-1].began), steps[number-1].label())
			}
		}
		return err
	})
}

func (r *Reader) activityRows(ctx context.Context, s Selection, y Yield) *msg.Error {
	return r.walk(ctx, s, msg.Survey{Subject: msg.SubjectActivities, Depth: msg.DepthHeader}, func(row *msg.Row) (err *msg.Error) {
		held := r.selectedHoldups(ctx, s, row)
		for n := 0; n < len(row.Tasks) && err == nil; n++ {
			t, status := &row.Tasks[n], msg.ConditionRunning
			if t.Err != nil {
				status = msg.ConditionRetrying
			}
			code, message := errorValues(t.Err)
			err = y.row(held[t.Name()].after(row.Ref.Kind, row.Ref.Key, int64(t.Run), int64(t.Step), t.Activity, status.String(), int64(t.Attempt)-1,
				instant(t.Asked), instant(t.Due), instant(t.Deadline), code, message)...)
		}
		return err
	})
}

func (r *Reader) entityRows(ctx context.Context, s Selection, y Yield) *msg.Error {
	q := msg.Survey{Subject: msg.SubjectEntities, Depth: msg.DepthHeader}
	if s.Kind = r.storedKind(s.Kind); slices.Contains(s.Columns, "state") {
		q.Depth = msg.DepthAll
	}
	return r.walk(ctx, s, q, func(row *msg.Row) *msg.Error {
		var parked, state any
		kind := r.shownKind(row.Ref.Kind)
		if kind == "" {
			return nil
		}
		if row.Parked != nil {
			parked = row.Parked.Reason
		}
		if q.Depth == msg.DepthAll {
			text, err := r.state(row)
			if err != nil {
				return err
			}
			state = string(text)
		}
		return y.row(kind, row.Ref.Key, int64(row.Version), int64(row.Bytes), instant(row.Touched), int64(row.Waiting), parked, state)
	})
}

// lockPage is the number of locks that one request reads.
const lockPage = 1000

func (r *Reader) lockRows(ctx context.Context, _ Selection, y Yield) *msg.Error {
	for after := ""; ; { // each page begins at a later key
		reply := r.config.Door.Do(ctx, &msg.Request{Operation: msg.OperationLocks, After: after, Limit: lockPage})
		for _, l := range reply.Locks {
			after = l.Place()
			for _, h := range l.Holders {
				run := h.Holder
				if !y(l.Key.Kind, l.Key.Key, run.Workflow.Kind, run.Workflow.Key, int64(run.Run), Bool(h.Shared), instant(h.Since), int64(l.Waiting)) {
					return nil
				}
			}
		}
		if len(reply.Locks) < lockPage {
			return reply.Err
		}
	}
}

func (r *Reader) deadLetterRows(ctx context.Context, s Selection, y Yield) *msg.Error {
	return r.walk(ctx, s, msg.Survey{Subject: msg.SubjectDeadLetters, Depth: msg.DepthAll}, func(row *msg.Row) *msg.Error {
		d, m := row.DeadLetter, &row.DeadLetter.Message
		return y.row(row.Ref.Kind, row.Ref.Key, d.ID.String(), m.Handler, Text(refText(m.Sender)), r.payload(translate.InputOf(row.Ref, m.Handler, m.Payload)), deadletter.Reason(d), causeText(row.Cause), instant(d.Time))
	})
}

func (r *Reader) timerRows(ctx context.Context, s Selection, y Yield) *msg.Error {
	q := msg.Survey{Subject: msg.SubjectTimers}
	if name, found := s.equal("type"); found {
		if q.Conditions = conditionNamed(name); q.Conditions == 0 {
			return nil
		}
	}
	q.Since, q.Until = s.period(due)

	return r.walkTimers(ctx, s, q, func(row *msg.Row) *msg.Error {
		return y.row(row.Ref.Kind, row.Ref.Key, row.Condition.String(), row.Name, Text(row.Reminders[0].Handler), instant(row.Time))
	})
}

func (r *Reader) payload(p msg.Payload) any {
	if len(p.Body) == 0 {
		return nil
	}
	return string(r.value(p))
}

func errorValues(e *msg.Error) (code, message any) {
	if e == nil {
		return nil, nil
	}
	return e.Code, e.Message
}

func milliseconds(from, to msg.Time) any {
	if from == 0 || to == 0 {
		return nil
	}
	return time.Duration(to - from).Milliseconds()
}

func instant(t msg.Time) any {
	if t == 0 {
		return nil
	}
	return t
}

// Text returns the value of a text in a table, or nil if it is empty.
func Text(text string) any {
	if text == "" {
		return nil
	}
	return text
}

// Bool returns the value of a boolean in a table.
func Bool(is bool) int64 {
	if is {
		return 1
	}
	return 0
}
