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
func (r *Reader) Restart(ctx context.Context, q Targets, shared msg.Request) (*answer.Bulk, *msg.Error) {
	defer r.census.stale.Store(true)
	defer r.partialCensus.stale.Store(true)
	return r.childrenFirst(ctx, q, &shared, func(row *msg.Row, _ []msg.Ref) (answer.Bulk, *msg.Error) {
		return answer.Bulk{Done: 1}, r.actOn(ctx, row, q, shared)
	})
}

// restartFunc restarts the run of a row, or predicts that. Children has the runs that it calls, and that have had their turn.
type restartFunc func(row *msg.Row, children []msg.Ref) (answer.Bulk, *msg.Error)

// childrenFirst is eachRow in which a failed run follows the selected failed runs that it calls. It refuses the children
// that are repaired through their parents, even with force, and no parent waits for those.
func (r *Reader) childrenFirst(ctx context.Context, q Targets, shared *msg.Request, do restartFunc) (*answer.Bulk, *msg.Error) {
	var mutex sync.Mutex
	order := restartOrder{runs: map[msg.Ref]*failedRun{}, do: do, renews: shared.Restart.Has(msg.RestartChildren)}
	left := leftChildren{parents: translate.NewParents(r.config.Door, shared), suspects: map[msg.Ref]msg.Starter{}, refusals: map[msg.Ref]*msg.Error{}}
	if _, err := r.eachRow(ctx, q, func(row *msg.Row) (answer.Bulk, *msg.Error) {
		left.read(ctx, row.Ref)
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

	left.decide(ctx, order.runs)
	for _, run := range order.runs {
		order.link(run)
	}
	return r.eachRow(ctx, q, func(row *msg.Row) (answer.Bulk, *msg.Error) {
		if err := left.refusals[row.Ref]; err != nil {
			return answer.Bulk{}, err
		}
		if run := order.runs[row.Ref]; run != nil {
			return run.restart()
		}
		return do(row, nil)
	})
}

// leftChildren has the selected runs that an action leaves to their parents.
type leftChildren struct {
	parents  *translate.Parents
	mutex    sync.Mutex
	suspects map[msg.Ref]msg.Starter
	refusals map[msg.Ref]*msg.Error // also of the runs whose parents are unknown
}

func (l *leftChildren) read(ctx context.Context, run msg.Ref) {
	starter, err := l.parents.Suspect(ctx, run)
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if err != nil {
		l.refusals[run] = err
	} else if starter != 0 {
		l.suspects[run] = starter
	}
}

// decide takes those children out of the failed runs. A run that could not be judged stays, and fails with its parent.
func (l *leftChildren) decide(ctx context.Context, failed map[msg.Ref]*failedRun) {
	var reason string
	var err *msg.Error
	for run, starter := range l.suspects {
		if err == nil { // each further search would wait for the same partition
			reason, err = l.parents.Refusal(ctx, run, starter)
		}
		if err != nil {
			l.refusals[run] = err
		} else if reason != "" {
			l.refusals[run] = msg.Errorf(msg.CodeConflict, "%s", reason)
			delete(failed, run)
		}
	}

	for ref, refusal := range l.refusals {
		if run := failed[ref]; run != nil {
			run.unread = refusal
		}
	}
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
	unread  *msg.Error // not nil if the callees or the parent are unknown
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
