package survey

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// erase is Act for an erasure. It erases all runs of each id, also one that has replaced the selected one.
func (r *Reader) erase(ctx context.Context, q msg.Survey, shared msg.Request) (*answer.Bulk, *msg.Error) {
	q.WithDoubts = true
	rows, result, err := r.selectRows(ctx, q)
	if err != nil {
		return nil, err
	}
	targets := make([]msg.Ref, len(rows))
	for n := range rows {
		targets[n] = rows[n].Ref
	}
	e := translate.Eraser{Door: r.config.Door, Request: shared, ErasedBy: q.ErasedBy, Children: shared.Children}
	e.Parallel = func(count int, do func(int)) {
		_ = inParallel(count, requestsMax, func(n int) *msg.Error { do(n); return nil }) // no call fails
	}
	for n, err := range e.Erase(ctx, targets) {
		addResult(result, &rows[n], answer.Bulk{Done: 1}, err)
	}
	return result, e.Report(ctx, q, result)
}

// NoteErasure makes the last counts stale, whose causes quote errors.
func (r *Reader) NoteErasure() {
	r.census.stale.Store(true)
	r.partialCensus.stale.Store(true)
}
