package translate

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// invokeFindRuns is Invoke for client.FindRuns.
func (c *conn) invokeFindRuns(ctx context.Context, r client.Request) (client.Reply, error) {
	q, err := surveyOfRuns(&r)
	if err != nil {
		return client.Reply{}, clientError(err, false)
	}

	list := RunList{Survey: q, Cursor: r.After, Filter: r.Kind + " " + string(r.Body), Now: c.retry.Now()}
	page, err := runFinder{repeatingDoor{c.door, c}}.page(ctx, &c.pager, list)
	if err != nil {
		return c.convertReply(ctx, &r, &msg.Request{Target: msg.Ref{Kind: r.Kind}}, &msg.Reply{Err: err}, false)
	}
	reply, _ := encode(page) // texts and the times of runs have a JSON form
	return reply, nil
}

// surveyOfRuns returns the survey that the HTTP interface makes of the same request.
func surveyOfRuns(r *client.Request) (q msg.Survey, err *msg.Error) {
	if r.Namespace != "" {
		return q, msg.Invalid("namespaces are reserved: want an empty one, not %.100q", r.Namespace)
	}
	if r.Kind == "" { // it would select the runs of all workflows
		return q, msg.Invalid("invalid name of a workflow: %q", r.Kind)
	}
	filter, invalid := answer.DecodeRunFilter(r.Body)
	if invalid != nil {
		return q, msg.Invalid("%v", invalid)
	}
	if filter.Attribute != "" && msg.ValidName(filter.Attribute) != nil {
		return q, msg.Invalid("the attribute of the filter is %.100q: want a name, such as carrier", filter.Attribute)
	}

	q = msg.Survey{Subject: msg.SubjectRuns, Depth: msg.DepthSummary, Kind: r.Kind, Descending: true, FromIndex: true}
	q.Attribute = filter.Selection()
	q.Prefix = filter.Prefix
	if filter.Schedule != "" {
		q.SetSchedule(filter.Schedule)
	}
	if filter.Open {
		q.Conditions = scan.Active
	}
	if !filter.Since.IsZero() {
		q.Since = max(msg.TimeOf(filter.Since), 1)
	}
	if !filter.Until.IsZero() {
		q.Until = max(msg.TimeOf(filter.Until), 1)
	}

	var isCursor bool
	if q.After, isCursor = ParsePlace(r.After); !isCursor {
		return q, msg.Invalid("after is %.100q, want the next of the previous page, unchanged", r.After)
	}
	q.Limit, err = pageLimit(r.Limit)
	return q, err
}

// runFinder lists runs with one request at a time.
type runFinder struct{ door Door }

// page returns a page of runs, with the members that client.FindRuns promises.
func (f runFinder) page(ctx context.Context, pager *RunPager, l RunList) (*answer.FoundRuns, *msg.Error) {
	p, next, err := pager.Page(ctx, f.surveyor(), l)
	if err == nil && p.Total == 0 {
		err = f.checkNames(ctx, l.Survey)
	}
	if err != nil {
		return nil, err
	}

	found := &answer.FoundRuns{Workflows: []answer.FoundRun{}, Next: next}
	for n := range p.Rows {
		row := &p.Rows[n]
		w := row.Workflow
		found.Workflows = append(found.Workflows,
			answer.FoundRun{ID: row.Ref.Key, Status: w.ShownStatus(), StartedAt: timeOrZero(w.StartedAt), EndedAt: timeOrZero(w.EndedAt)})
	}
	return found, nil
}

func (f runFinder) surveyor() Surveyor { return Surveyor{Gather: f.gather, Describe: f.describe} }

func (f runFinder) describe(ctx context.Context, q msg.Survey, rows []msg.Row) ([]msg.Row, *msg.Error) {
	for n := range rows {
		if err := DescribeRow(ctx, f.door.Do, &q, &rows[n]); err != nil {
			return nil, err
		}
		DropRunValues(&rows[n])
	}
	return slices.DeleteFunc(rows, func(r msg.Row) bool { return r.Detail == nil }), nil
}

// gather returns the sum of all partitions, with the rules of retired kinds.
func (f runFinder) gather(ctx context.Context, q msg.Survey) (*scan.Sum, *msg.Error) {
	sum := &scan.Sum{Survey: q}
	for partition, partitions := 0, 1; partition < partitions; partition++ {
		one := sum.Survey // its Before spares the partition the rows that cannot get into the page
		one.Partition = msg.Partition(partition)
		err := SlicesOfPartition(ctx, f.door.Do, &one, func(slice *msg.Findings) bool {
			partitions = slice.Partitions
			sum.Add(slice)
			sum.Rules = append(sum.Rules, slice.Rules...)
			return true
		})
		if err != nil {
			return sum, err
		}
	}
	sum.Cut()
	return sum, nil
}

// checkNames returns not_found if neither the code nor the data has the workflow or the attribute of a survey, so that
// a misspelt name does not look like an empty list.
func (f runFinder) checkNames(ctx context.Context, q msg.Survey) *msg.Error {
	attribute, _, _ := strings.Cut(q.Attribute, "=")
	kinds := f.door.Describe().Kinds
	at := slices.IndexFunc(kinds, func(k msg.Kind) bool { return k.Name == q.Kind })
	var declared []string
	if at >= 0 {
		declared = kinds[at].Attributes
	}
	if at >= 0 && (attribute == "" || slices.Contains(declared, attribute)) {
		return nil
	}

	stored, err := f.gather(ctx, msg.Survey{Subject: msg.SubjectRuns, Kind: q.Kind, Attribute: attribute, Limit: 1})
	isRetired := slices.ContainsFunc(stored.Rules, func(r msg.KindRule) bool { return r.Kind == q.Kind })
	switch {
	case err != nil, stored.Total > 0:
		return err
	case at < 0 && !isRetired:
		return msg.NotFound("unknown workflow %.100q: holdfast kinds lists the workflows", q.Kind)
	case attribute != "":
		return msg.NotFound("unknown attribute %.100q: neither the code nor a run has it%s", attribute, spelling.Suggest(attribute, declared))
	}
	return nil
}

func timeOrZero(t msg.Time) time.Time {
	if t == 0 {
		return time.Time{}
	}
	return t.Std()
}
