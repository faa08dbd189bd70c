package survey

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file finds the runs and the timers for the tables of SQL in their indexes, if that is cheaper than a walk.

const (
	// indexedShare is how many times as much a run costs from the index as in a walk, with a margin.
	indexedShare = 8
	// indexedRunsMax bounds the refs that a pass keeps, to about 10 MB.
	indexedRunsMax = 100_000
	// The first page is small for the sake of LIMIT. Each further one is four times as large, up to what the index returns.
	firstPageRows = 16
	pageRowsMax   = 1024
	// journalsMax bounds the journals that a pass has in memory at one time.
	journalsMax = 8
)

// The columns by which the indexes order runs and timers.
const (
	startedAt = "started_at"
	due       = "due"
)

// conditionsOf returns the conditions of the runs that a query of the table workflows selects, or 0 for all.
// It reports whether a run can have them.
func conditionsOf(s *Selection) (conditions uint32, possible bool) {
	const all = scan.Active | scan.Ended
	conditions = all
	if name, found := s.equal("condition"); found {
		conditions &= conditionNamed(name)
	}
	switch status, found := s.equal("status"); {
	case !found:
	case status == msg.WorkflowRunning.String():
		conditions &= scan.Active
	case status == msg.WorkflowScheduled.String():
		return scan.Scheduled, true
	case status == msg.WorkflowTerminated.String():
		conditions &= scan.EndedWith(msg.WorkflowTerminated)
	default:
		conditions &= conditionNamed(status) & scan.Ended
	}
	if conditions == all {
		return 0, true
	}
	return conditions, conditions != 0
}

func conditionNamed(name string) uint32 {
	for c := msg.ConditionRunning; c <= msg.ConditionErased; c++ {
		if c.String() == name {
			return 1 << c
		}
	}
	return 0
}

// walkRuns visits the runs of a selection that have some conditions and have started in a period.
func (r *Reader) walkRuns(ctx context.Context, s Selection, q msg.Survey, visit func(*msg.Row) *msg.Error) *msg.Error {
	q.Subject, q.Kind = msg.SubjectRuns, s.Kind
	if first, last := s.keys(); s.Order == AnyOrder && (s.Key+first+last != "" || !r.selectsFew(ctx, q)) {
		q.Until = 0 // it would select by the conditions of that time
		return r.walk(ctx, s, q, visit)
	}
	if err := r.readIndex(ctx, q, s.Order, visit); err != errEnough {
		return err
	}
	return nil
}

// selectsFew reports whether the index shows that a survey selects a small part of the runs.
func (r *Reader) selectsFew(ctx context.Context, q msg.Survey) bool {
	if q.Conditions == 0 && q.Since == 0 && q.Until == 0 {
		return false
	}
	all, known := r.countIndexed(ctx, msg.Survey{Kind: q.Kind})
	if !known || all <= firstPageRows*indexedShare {
		return false
	}
	selected, known := r.countIndexed(ctx, q)
	return known && selected <= min(all/indexedShare, indexedRunsMax)
}

// countIndexed counts the runs of a survey, and reports whether one slice of each partition was enough for that.
func (r *Reader) countIndexed(ctx context.Context, q msg.Survey) (count int, known bool) {
	q.Subject, q.Depth, q.FromIndex, q.Limit = msg.SubjectRuns, msg.DepthPlace, true, 1
	for partitions := 1; int(q.Partition) < partitions; q.Partition++ {
		f := r.Do(ctx, q.Request()).Findings // the walk reports an error
		if f == nil || f.Next.Kind != "" {
			return 0, false
		}
		count, partitions = count+f.Total, f.Partitions
	}
	return count, true
}

// readIndex visits the runs of a survey in the order of their starts, and reads each at its own moment.
//
// A new run of an id has a later place. Without an order, the oldest come first, so that such an id is never missed.
func (r *Reader) readIndex(ctx context.Context, q msg.Survey, order Order, visit func(*msg.Row) *msg.Error) *msg.Error {
	q.FromIndex, q.Descending = true, order == NewestFirst
	q = withPeriodAsPlaces(q)

	visited := map[msg.Ref]bool{}
	for q.Limit = firstPageRows; ; q.Limit = min(4*q.Limit, pageRowsMax) { // each page begins at a later place
		p, err := translate.GatherPage(ctx, q, r.gather)
		if err != nil {
			return err
		}
		started := map[msg.Ref]msg.Time{}
		for n := range p.Rows {
			started[p.Rows[n].Ref] = p.Rows[n].Time
		}

		err = r.describeEach(ctx, q, p.Rows, func(row *msg.Row) *msg.Error {
			switch {
			case order != AnyOrder && row.Time == started[row.Ref]:
				return visit(row)
			case order == AnyOrder && !visited[row.Ref]:
				visited[row.Ref] = true
				return visit(row)
			}
			return nil
		})
		if q.After = p.Last; err != nil || p.Last.Ref.Kind == "" {
			return err
		}
	}
}

// walkTimers visits the timers of a selection. With an order, it reads each page at its own moment.
func (r *Reader) walkTimers(ctx context.Context, s Selection, q msg.Survey, visit func(*msg.Row) *msg.Error) *msg.Error {
	if s.Order == AnyOrder {
		return r.walk(ctx, s, q, visit)
	}

	q.Kind, q.Descending = s.Kind, s.Order == NewestFirst
	q = withPeriodAsPlaces(q)
	for q.Limit = firstPageRows; ; q.Limit = min(4*q.Limit, pageRowsMax) { // each page begins at a later place
		p, err := translate.GatherPage(ctx, q, r.gather)
		for n := 0; err == nil && n < len(p.Rows); n++ {
			err = visit(&p.Rows[n])
		}
		if err == errEnough {
			return nil
		}
		if q.After = p.Last; err != nil || p.Last.Ref.Kind == "" {
			return err
		}
	}
}

// withPeriodAsPlaces replaces Since and Until by After and Before. Then no page counts the rows of the whole period.
func withPeriodAsPlaces(q msg.Survey) msg.Survey {
	beforeAll := msg.Ref{Kind: "\x00"}
	if q.Since != 0 {
		q.After = msg.Place{Time: q.Since, Ref: beforeAll}
	}
	if q.Until != 0 {
		q.Before = msg.Place{Time: q.Until + 1, Ref: beforeAll}
	}
	if q.Descending {
		q.After, q.Before = q.Before, q.After
	}
	q.Since, q.Until = 0, 0
	return q
}
