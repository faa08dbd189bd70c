package translate

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file has the steps of a list across partitions. Package survey runs them in parallel. A connection within the
// process sends one request at a time, as a simulator requires.

// SlicesOfPartition yields the findings of the partition of a survey, until yield returns false. It advances q.From.
func SlicesOfPartition(ctx context.Context, send func(context.Context, *msg.Request) msg.Reply, q *msg.Survey, yield func(*msg.Findings) bool) *msg.Error {
	for { // each slice begins at a later instance
		reply := send(ctx, q.Request())
		switch f := reply.Findings; {
		case reply.Err != nil:
			return reply.Err
		case f == nil:
			return msg.Errorf(msg.CodeUnavailable, "partition %d cannot be surveyed: deploy the version to all nodes", q.Partition)
		case !yield(f) || f.Next.Kind == "":
			return nil
		default:
			q.From, q.FromIndex, q.FromCounts = f.Next, f.FromIndex, f.FromCounts
		}
	}
}

// eachSlice yields the findings of all partitions, one request at a time. The first partition reports their number.
func eachSlice(ctx context.Context, d Door, q msg.Survey, yield func(*msg.Findings) *msg.Error) *msg.Error {
	for partitions := 1; int(q.Partition) < partitions; q.Partition++ {
		var refused *msg.Error
		err := SlicesOfPartition(ctx, d.Do, new(q), func(f *msg.Findings) bool {
			partitions = f.Partitions
			refused = yield(f)
			return refused == nil
		})
		if err := cmp.Or(err, refused); err != nil {
			return err
		}
	}
	return nil
}

// SurveyPage is a page of a list across partitions.
type SurveyPage struct {
	*scan.Sum
	Last msg.Place // zero on the last page
}

// GatherPage returns the first Limit rows of a survey, without their details. Gather returns the sum of all partitions.
func GatherPage(ctx context.Context, q msg.Survey, gather func(context.Context, msg.Survey) (*scan.Sum, *msg.Error)) (p SurveyPage, err *msg.Error) {
	places := q
	places.Depth = msg.DepthPlace
	places.Limit++ // shows whether another page follows
	if p.Sum, err = gather(ctx, places); err != nil {
		return p, err
	}

	// A page of dead letters has their whole inputs, so it may end early.
	for n, size := 0, 0; n < len(p.Rows); n++ {
		size += p.Rows[n].Bytes
		isFull := q.Subject == msg.SubjectDeadLetters && n > 0 && size > deadLetterPageBytes
		if n == q.Limit || isFull {
			p.Rows, p.Last = p.Rows[:n], p.Rows[n-1].Place
		}
	}
	return p, nil
}

// DescribeRow adds the details to a row of a survey. A row that no longer matches stays without them.
func DescribeRow(ctx context.Context, send func(context.Context, *msg.Request) msg.Reply, q *msg.Survey, row *msg.Row) *msg.Error {
	_, err := describeRow(ctx, send, q, row, false)
	return err
}

// DescribeSmallRow is DescribeRow, but it leaves a large run of a survey with FromIndex as it is, and reports that.
func DescribeSmallRow(ctx context.Context, send func(context.Context, *msg.Request) msg.Reply, q *msg.Survey, row *msg.Row) (isLarge bool, _ *msg.Error) {
	return describeRow(ctx, send, q, row, q.FromIndex && q.Subject == msg.SubjectRuns)
}

func describeRow(ctx context.Context, send func(context.Context, *msg.Request) msg.Reply, q *msg.Survey, row *msg.Row, onlySmall bool) (isLarge bool, _ *msg.Error) {
	one := msg.Survey{
		Partition: row.Partition, Subject: q.Subject, Depth: q.Depth, FromIndex: onlySmall,
		Kind: row.Ref.Kind, Key: row.Ref.Key, Name: row.Name, Conditions: q.Conditions, Cause: q.Cause, Until: q.Until,
	}
	if q.Subject == msg.SubjectRuns { // the search may be minutes old
		one.Attribute, one.Edition, one.Find = q.Attribute, q.Edition, q.Find
	}
	err := SlicesOfPartition(ctx, send, &one, func(f *msg.Findings) bool {
		if len(f.Rows) == 0 {
			return false
		}
		if isLarge = onlySmall && f.Rows[0].Detail == nil; !isLarge {
			*row = f.Rows[0]
		}
		return false
	})
	return isLarge, err
}

// DropRunValues frees the journal, the result and the progress in a row of a run, and all but the beginning of its input.
// It leaves other rows, and runs that are no larger than such a beginning.
func DropRunValues(row *msg.Row) {
	if row.Detail == nil || row.Workflow == nil || scan.RunBytes(row) <= scan.InputBytesShown {
		return
	}
	d, w := *row.Detail, *row.Workflow
	w.Begin, w.Output, w.Progress = nil, msg.Payload{}, nil
	d.Workflow, d.State = &w, nil
	d.Input.Body = slices.Clone(d.Input.Body[:min(len(d.Input.Body), scan.InputBytesShown)])
	row.Detail = &d
}

const placeFormat = "%d %q %q %q"

// Cursor returns the cursor of the next page, or an empty one.
func (p *SurveyPage) Cursor() string {
	if p.Last.Ref.Kind == "" {
		return ""
	}
	return cursor(placeText(&p.Last))
}

func placeText(p *msg.Place) string {
	return fmt.Sprintf(placeFormat, p.Time, p.Ref.Kind, p.Ref.Key, p.Name)
}

// ParsePlace returns the place after which a page begins, and reports whether the text is a result of SurveyPage.Cursor.
func ParsePlace(text string) (p msg.Place, ok bool) {
	raw, err := base64.RawURLEncoding.DecodeString(text)
	if err == nil && text != "" {
		_, err = fmt.Sscanf(string(raw), placeFormat, &p.Time, &p.Ref.Kind, &p.Ref.Key, &p.Name)
	}
	return p, err == nil
}
