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

	page, err := runFinder{repeatingDoor{c.door, c}}.page(ctx, q)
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
func (f runFinder) page(ctx context.Context, q msg.Survey) (*answer.FoundRuns, *msg.Error) {
	p, err := GatherPage(ctx, q, f.gather)
	if err == nil && p.Total == 0 {
		err = f.checkNames(ctx, q)
	}
	if err != nil {
		return nil, err
	}

	found := &answer.FoundRuns{Workflows: []answer.FoundRun{}, Next: p.Cursor()}
	for n := range p.Rows {
		row := &p.Rows[n]
		if err := DescribeRow(ctx, f.door.Do, &q, row); err != nil {
			return nil, err
		}
		if row.Detail == nil {
			continue
		}
		w := row.Workflow
		found.Workflows = append(found.Workflows,
			answer.FoundRun{ID: row.Ref.Key, Status: w.ShownStatus(), StartedAt: timeOrZero(w.StartedAt), EndedAt: timeOrZero(w.EndedAt)})
	}
	return found, nil
}

// gather returns the sum of all partitions, with the rules of retired kinds.
func (f runFinder) gather(ctx context.Context, q msg.Survey) (*scan.Sum, *msg.Error) {
	sum := &scan.Sum{Survey: q}
	err := eachSlice(ctx, f.door, q, func(slice *msg.Findings) *msg.Error {
		sum.Add(slice)
		sum.Rules = append(sum.Rules, slice.Rules...)
		return nil
	})
	sum.Cut()
	return sum, err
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
