package survey

import (
	"context"
	"sync"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// This file orders the restarts of failed runs. A parent that came before its child would get the old error again.

// Restart is Act for restarts.
func (r *Reader) Restart(ctx context.Context, q msg.Survey, shared msg.Request) (*answer.Bulk, *msg.Error) {
	defer r.census.stale.Store(true)
	defer r.partialCensus.stale.Store(true)
	return r.childrenFirst(ctx, q, &shared, func(row *msg.Row, _ []msg.Ref) (answer.Bulk, *msg.Error) {
		return answer.Bulk{Done: 1}, r.actOn(ctx, row, q.Subject, shared)
	})
}

// restartFunc restarts the run of a row, or predicts that. Children has the runs that it calls, and that have had their turn.
type restartFunc func(row *msg.Row, children []msg.Ref) (answer.Bulk, *msg.Error)

// childrenFirst is eachRow in which a failed run follows the selected failed runs that it calls.
func (r *Reader) childrenFirst(ctx context.Context, q msg.Survey, shared *msg.Request, do restartFunc) (*answer.Bulk, *msg.Error) {
	var mutex sync.Mutex
	order := restartOrder{runs: map[msg.Ref]*failedRun{}, do: do, renews: shared.Restart.Has(msg.RestartChildren)}
	if _, err := r.eachRow(ctx, q, func(row *msg.Row) (answer.Bulk, *msg.Error) {
		if row.Condition == msg.ConditionFailed {
			run := readFailedRun(ctx, r.config.Door, row, shared)
			mutex.Lock()
			defer mutex.Unlock()
			order.runs[row.Ref] = run
		}
		return answer.Bulk{}, nil
	}); err != nil {
		return nil, err
	}
	for _, run := range order.runs {
		order.link(run)
	}
	return r.eachRow(ctx, q, func(row *msg.Row) (answer.Bulk, *msg.Error) {
		if run := order.runs[row.Ref]; run != nil {
			return run.restart()
		}
		return do(row, nil)
	})
}

// restartOrder has the failed runs of one action, at most targetsMax.
type restartOrder struct {
	runs   map[msg.Ref]*failedRun
	do     restartFunc
	renews bool // a parent starts its failed children anew
}

type failedRun struct {
	row     *msg.Row
	callees []msg.Ref
	unread  *msg.Error // not nil if the callees are unknown
	visited bool
	restart func() (answer.Bulk, *msg.Error) // acts once
}

// readFailedRun reads the callees of a run. After a final error it has none: a restart from the beginning needs no
// readable journal, and any other one reports that error itself.
func readFailedRun(ctx context.Context, d translate.Door, row *msg.Row, restart *msg.Request) *failedRun {
	callees, err := translate.CalleesOfRestart(ctx, d, row.Ref, restart)
	if err != nil && (err.Retryable() || err.Unknown()) {
		return &failedRun{row: row, unread: err}
	}
	return &failedRun{row: row, callees: callees}
}

// link sets the restart of a run. It returns false for a run that is being linked, which breaks a cycle of calls.
func (o *restartOrder) link(run *failedRun) bool {
	if run.visited {
		return run.restart != nil
	}
	run.visited = true
	var children []*failedRun
	for _, ref := range run.callees {
		if child := o.runs[ref]; child != nil && o.link(child) {
			children = append(children, child)
		}
	}
	run.restart = sync.OnceValues(func() (answer.Bulk, *msg.Error) {
		if run.unread != nil {
			return answer.Bulk{}, run.unread
		}

		var before []msg.Ref
		for _, child := range children {
			if _, err := child.restart(); err != nil && !o.renews {
				return answer.Bulk{}, msg.Errorf(msg.CodeConflict, "it calls %s, whose restart fails: repair that run first", child.row.Ref)
			}
			before = append(before, child.row.Ref)
		}
		return o.do(run.row, before)
	})
	return true
}
