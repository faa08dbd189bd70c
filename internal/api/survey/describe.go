package survey

import (
	"context"
	"slices"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file adds the details to the rows of a page. Small runs are read in parallel, and large ones one at a time.

// describe returns rows with their details, except those that no longer match. Only the rows of a page are described,
// because the partitions together offer many more. Runs lose their values, as translate.DropRunValues says.
func (r *Reader) describe(ctx context.Context, q msg.Survey, rows []msg.Row) ([]msg.Row, *msg.Error) {
	return r.describeWith(ctx, q, rows, func(*msg.Row) {})
}

// describeWith is describe with a function that sees each row while it is whole. Its calls are concurrent.
func (r *Reader) describeWith(ctx context.Context, q msg.Survey, rows []msg.Row, see func(*msg.Row)) ([]msg.Row, *msg.Error) {
	use := func(row *msg.Row) {
		if row.Detail != nil {
			see(row)
		}
		if q.Subject == msg.SubjectRuns {
			translate.DropRunValues(row)
		}
	}
	err := inParallel(len(rows), requestsMax, func(n int) *msg.Error {
		isLarge, err := r.describeSmall(ctx, &q, &rows[n])
		if isLarge {
			return r.describeLarge(ctx, &q, &rows[n], use)
		}
		use(&rows[n])
		return err
	})
	return slices.DeleteFunc(rows, func(row msg.Row) bool { return row.Detail == nil }), err
}

// describeEach visits the rows that still match, in order and with all details. It keeps only a few of those.
func (r *Reader) describeEach(ctx context.Context, q msg.Survey, places []msg.Row, visit func(*msg.Row) *msg.Error) *msg.Error {
	count := requestsMax
	if q.Depth == msg.DepthAll {
		count = journalsMax
	}
	for part := range slices.Chunk(places, count) {
		rows, isLarge := slices.Clone(part), make([]bool, len(part))
		err := inParallel(len(rows), requestsMax, func(n int) (err *msg.Error) {
			isLarge[n], err = r.describeSmall(ctx, &q, &rows[n])
			return err
		})
		for n := 0; n < len(rows) && err == nil; n++ {
			row := rows[n]
			if isLarge[n] { // the visit follows the turn, because a join reads further runs during it
				err = r.describeLarge(ctx, &q, &row, func(*msg.Row) {})
			}
			if err == nil && row.Detail != nil {
				err = visit(&row)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// describeSmall describes a row, unless it reports a large run.
func (r *Reader) describeSmall(ctx context.Context, q *msg.Survey, row *msg.Row) (isLarge bool, err *msg.Error) {
	isLarge, err = translate.DescribeSmallRow(ctx, r.Do, q, row)
	return isLarge, r.unlessLeftOut(row, err)
}

// describeLarge waits for its turn among all lists, describes a run, and calls use before that turn ends.
func (r *Reader) describeLarge(ctx context.Context, q *msg.Survey, row *msg.Row, use func(*msg.Row)) *msg.Error {
	select {
	case r.largeRun <- struct{}{}:
		defer func() { <-r.largeRun }()
	case <-ctx.Done():
		return msg.Errorf(msg.CodeUnavailable, "the time has ended while large runs were read one by one: ask for a smaller page")
	}
	err := translate.DescribeRow(ctx, r.Do, q, row)
	use(row)
	return r.unlessLeftOut(row, err)
}

// unlessLeftOut returns the error of a row, or nil if a partial Reader leaves its partition out.
func (r *Reader) unlessLeftOut(row *msg.Row, err *msg.Error) *msg.Error {
	if err != nil && r.outage.leavesOut(row.Partition) {
		return nil
	}
	return err
}
