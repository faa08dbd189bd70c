package survey

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// erase is Act for an erasure. It erases all runs of each id. Without Targets.Only, that includes one that has replaced
// the selected one.
func (r *Reader) erase(ctx context.Context, q Targets, shared msg.Request) (*answer.Bulk, *msg.Error) {
	q.WithDoubts = true
	rows, result, err := r.selectRows(ctx, q)
	if err != nil {
		return nil, err
	}
	var runs map[msg.Ref]msg.Index
	if q.Only != nil {
		rows, runs = r.presentRuns(ctx, rows, result)
	}
	targets := make([]msg.Ref, len(rows))
	for n := range rows {
		targets[n] = rows[n].Ref
	}
	e := translate.Eraser{Door: r.config.Door, Request: shared, ErasedBy: q.ErasedBy, Children: shared.Children, Runs: runs}
	e.Parallel = func(count int, do func(int)) {
		_ = inParallel(count, requestsMax, func(n int) *msg.Error { do(n); return nil }) // no call fails
	}
	for n, err := range e.Erase(ctx, targets) {
		addResult(result, &rows[n], answer.Bulk{Done: 1}, err)
	}
	return result, e.Report(ctx, q.Survey, result)
}

// presentRuns returns the rows whose runs are still the selected ones, with their numbers. It adds the others to the failures.
func (r *Reader) presentRuns(ctx context.Context, rows []msg.Row, result *answer.Bulk) (present []msg.Row, runs map[msg.Ref]msg.Index) {
	numbers, errs := make([]msg.Index, len(rows)), make([]*msg.Error, len(rows))
	_ = inParallel(len(rows), requestsMax, func(n int) *msg.Error { // no call fails
		var now *msg.Row
		if now, errs[n] = r.reread(ctx, &rows[n]); errs[n] == nil {
			numbers[n] = now.Workflow.Run
		}
		return nil
	})

	runs = map[msg.Ref]msg.Index{}
	for n := range rows {
		if errs[n] != nil {
			addResult(result, &rows[n], answer.Bulk{}, errs[n])
			continue
		}
		present, runs[rows[n].Ref] = append(present, rows[n]), numbers[n]
	}
	return present, runs
}

// NoteErasure makes the last counts stale, whose causes quote errors.
func (r *Reader) NoteErasure() {
	r.census.stale.Store(true)
	r.partialCensus.stale.Store(true)
}
