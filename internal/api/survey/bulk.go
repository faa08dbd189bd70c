package survey

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

const (
	// targetsMax bounds the targets of one action, which are held in memory: about 25 MB.
	targetsMax = 250_000
	// failuresMax bounds the failures that an answer describes, and the changed rows that it names.
	failuresMax = 100
)

// Act sends a copy of a request for each row of a survey, the oldest first. The action is
// not atomic: a row that fails does not stop the others, and the end of ctx stops the rest.
func (r *Reader) Act(ctx context.Context, q Targets, shared msg.Request) (*answer.Bulk, *msg.Error) {
	defer r.census.stale.Store(true)
	defer r.partialCensus.stale.Store(true)
	if shared.Operation == msg.OperationErase {
		return r.erase(ctx, q, shared)
	}
	return r.eachRow(ctx, q, func(row *msg.Row) (answer.Bulk, *msg.Error) {
		if shared.Operation == msg.OperationRetryStep {
			return r.retry(ctx, row, q.Cause)
		}
		return answer.Bulk{Done: 1}, r.actOn(ctx, row, q, shared)
	})
}

// selectRows returns all rows of a survey, and the result of an action that has done nothing yet.
func (r *Reader) selectRows(ctx context.Context, q Targets) ([]msg.Row, *answer.Bulk, *msg.Error) {
	if err := translate.CheckSelection(q.Survey); err != nil {
		return nil, nil, err
	}
	if err := r.CheckNames(ctx, q.Survey, q.Subject == msg.SubjectRuns); err != nil {
		return nil, nil, err
	}
	q.Limit, q.Descending = targetsMax, false
	sum, err := r.gather(ctx, q.Survey)
	if err != nil {
		return nil, nil, err
	}
	if sum.Total > targetsMax {
		return nil, nil, msg.Errorf(msg.CodeUnprocessable, "%d match, the limit is %d: divide them by since and until", sum.Total, targetsMax)
	}
	result := &answer.Bulk{Matched: sum.Total, NotBegun: sum.Waiting, Left: translate.LeftInDoubt(sum), Failures: []answer.BulkFailure{}}
	if q.Only != nil {
		sum.Rows = q.Only.keep(sum.Rows, result)
	}
	return sum.Rows, result, nil
}

// eachRow selects all rows of a survey but unnamed remote children, then calls a function for each, and returns the sum of the results.
func (r *Reader) eachRow(ctx context.Context, q Targets, do func(*msg.Row) (answer.Bulk, *msg.Error)) (*answer.Bulk, *msg.Error) {
	rows, result, err := r.selectRows(ctx, q)
	if err != nil {
		return nil, err
	}
	own := r.withoutRemoteChildren(q.Survey, rows)
	result.Matched -= len(rows) - len(own)

	var mutex sync.Mutex
	var selected []*msg.Place
	lanes := lanesOf(own)
	err = inParallel(len(lanes), requestsMax, func(n int) *msg.Error {
		for _, row := range lanes[n] {
			one, err := do(row)
			mutex.Lock()
			addResult(result, row, one, err)
			if q.Selects && (err == nil || q.selectsRefused) {
				selected = append(selected, &row.Place)
			}
			mutex.Unlock()
		}
		return nil
	})
	if q.Selects {
		result.Selection = selectionOf(selected)
	}
	return result, err
}

// lanesOf groups rows by their instance, in their order. The rows of one are acted on in turn: ended signals and redelivered
// letters would otherwise overtake each other.
func lanesOf(rows []msg.Row) (lanes [][]*msg.Row) {
	places := map[msg.Ref]int{}
	for n := range rows {
		at, known := places[rows[n].Ref]
		if !known {
			at = len(lanes)
			places[rows[n].Ref], lanes = at, append(lanes, nil)
		}
		lanes[at] = append(lanes[at], &rows[n])
	}
	for _, lane := range lanes { // ids of one moment are sorted as text, with 10 before 9
		slices.SortStableFunc(lane, func(a, b *msg.Row) int { return cmp.Or(cmp.Compare(a.Time, b.Time), len(a.Name)-len(b.Name)) })
	}
	return lanes
}

// addResult adds the result or the error of one row.
func addResult(result *answer.Bulk, row *msg.Row, one answer.Bulk, err *msg.Error) {
	result.AddChildren(one.Children)
	result.MoreChildren += one.MoreChildren
	if err == nil {
		result.Done += one.Done
		result.Skipped += one.Skipped
		result.Repeats = result.Repeats.Add(one.Repeats)
		result.AddSteps(one.Steps)
	} else {
		result.Failed++
		if result.Failed <= failuresMax {
			result.Failures = append(result.Failures, answer.BulkFailure{Kind: row.Ref.Kind, Key: row.Ref.Key, ID: idOf(row), Error: errorOf(err)})
		}
	}
}

// idOf returns the id of an item or a dead letter as text.
func idOf(row *msg.Row) string {
	if row.Detail != nil && row.Item != nil {
		return row.Name
	}
	return fmt.Sprintf("%x", row.Name)
}

// actOn sends the request for a row. A long action spares a run that has replaced the selected one.
func (r *Reader) actOn(ctx context.Context, row *msg.Row, q Targets, shared msg.Request) *msg.Error {
	if q.Subject == msg.SubjectWaiting {
		return r.EndItem(ctx, row.Ref, row.Name, shared.Marks)
	}
	request := requestFor(row, q.Subject, shared.Operation)
	request.Version = shared.Version
	request.Marks = shared.Marks
	request.Steps = shared.Steps
	request.Restart = shared.Restart
	if q.Subject == msg.SubjectRuns {
		now, err := r.reread(ctx, row)
		if err != nil {
			return err
		}
		request.Holder.Run = now.Workflow.Run
		if shared.Operation == msg.OperationRestart {
			return translate.SendRestart(ctx, r.config.Door, request).Err
		}
	}
	return r.config.Door.Do(ctx, request).Err
}

// reread returns the present header and tasks of a selected run.
func (r *Reader) reread(ctx context.Context, row *msg.Row) (*msg.Row, *msg.Error) {
	var whole msg.Row
	now, err := r.describeWith(ctx, msg.Survey{Subject: msg.SubjectRuns, Depth: msg.DepthHeader, FromIndex: true}, []msg.Row{*row}, func(row *msg.Row) { whole = *row })
	if err != nil {
		return nil, err
	}
	if len(now) == 0 || now[0].Time != row.Time {
		return nil, msg.Errorf(msg.CodeConflict, "the run of %s was replaced or has expired during the action", row.Ref)
	}
	return &whole, nil
}

func requestFor(row *msg.Row, subject msg.Subject, operation msg.Operation) *msg.Request {
	r := &msg.Request{Operation: operation, Target: row.Ref}
	switch subject {
	case msg.SubjectDeadLetters:
		r.Target = msg.Ref{}
		copy(r.Invocation[:], row.Name)
	case msg.SubjectRuns:
		r.Mode = msg.ModeWorkflow
	}
	return r
}
