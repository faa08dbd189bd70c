package translate

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// This file answers client.ListRuns with a status from the index of runs.

// statusCursor begins the cursors of such a list. It is no base64, so a list by ids refuses them, also in release 0.9.0.
const statusCursor = "s."

// wholeRowsMax bounds the runs whose inputs and results such a list has in memory at one time.
const wholeRowsMax = 64

type statusListKey struct{}

// ServesStatusList reports whether a request is a survey for a list by status. Other surveys need the role operate.
func ServesStatusList(ctx context.Context) bool { return ctx.Value(statusListKey{}) != nil }

// ListsByStatus reports whether RunPager.WithStatus answers a request. Each partition has a list of its parked runs.
func ListsByStatus(r *client.Request) bool {
	return r.Operation == client.ListRuns && r.Status != "" && !isParked(r.Status)
}

// invokeListByStatus is Invoke for such a request.
func (c *conn) invokeListByStatus(ctx context.Context, r client.Request) (client.Reply, error) {
	door := repeatingDoor{c.door, c}
	page, err := c.pager.WithStatus(ctx, door, runFinder{door}.surveyor(), &r, c.retry.Now)
	if err != nil {
		return c.convertReply(ctx, &r, &msg.Request{Target: msg.Ref{Kind: r.Kind}}, &msg.Reply{Err: err}, false)
	}
	reply, _ := encode(page) // texts and the times of runs have a JSON form
	return reply, nil
}

// WithStatus returns a page of the runs of a workflow that have a status. Only the last page is empty.
func (p *RunPager) WithStatus(ctx context.Context, d Door, s Surveyor, r *client.Request, now func() time.Time) (*answer.WorkflowPage, *msg.Error) {
	status, err := WorkflowStatus(r.Status)
	if err != nil {
		return nil, err
	}
	l, err := listOfStatus(r, status)
	if err != nil {
		return nil, err
	}
	if !r.Deadline.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, r.Deadline.Add(-ClockOffset(d)))
		defer cancel()
	}
	if err := checkWorkflow(ctx, d, r, now); err != nil {
		return nil, err
	}

	ctx, s = context.WithValue(ctx, statusListKey{}, true), s.withoutValues()
	for l.Now = now(); ; { // each page begins at an earlier run
		page, next, err := p.Page(ctx, s, l)
		if err != nil {
			return nil, err
		}
		runs := summariseRows(page.Rows, status)
		if next == "" {
			return &answer.WorkflowPage{Workflows: runs}, nil
		}
		if len(runs) > 0 {
			return &answer.WorkflowPage{Workflows: runs, Next: statusCursor + next}, nil
		}
		l.After, l.Cursor = page.Last, next
	}
}

// withoutValues returns a Surveyor whose rows keep only what a list by status shows.
func (s Surveyor) withoutValues() Surveyor {
	describe := s.Describe
	s.Describe = func(ctx context.Context, q msg.Survey, rows []msg.Row) (bare []msg.Row, _ *msg.Error) {
		for part := range slices.Chunk(rows, wholeRowsMax) {
			whole, err := describe(ctx, q, slices.Clone(part))
			if err != nil {
				return nil, err
			}
			for _, row := range whole {
				w := *row.Workflow
				w.Begin, w.Output, w.Err, w.Progress = nil, msg.Payload{}, nil, nil
				row.Detail = &msg.Detail{Workflow: &w, Parked: row.Parked}
				bare = append(bare, row)
			}
		}
		return bare, nil
	}
	return s
}

func listOfStatus(r *client.Request, status msg.WorkflowStatus) (l RunList, err *msg.Error) {
	l.Survey = msg.Survey{Subject: msg.SubjectRuns, Depth: msg.DepthSummary, Kind: r.Kind, Descending: true, FromIndex: true}
	l.Filter = r.Kind + " " + status.String()
	switch status {
	case msg.WorkflowRunning:
		l.Conditions, l.FollowsMoves = scan.Active|scan.Unscheduled, true
	case msg.WorkflowScheduled:
		l.Conditions = scan.Scheduled
	default:
		l.Conditions = scan.EndedWith(status)
	}

	if r.After != "" {
		var isOurs, isPlace bool
		l.Cursor, isOurs = strings.CutPrefix(r.After, statusCursor)
		l.After, isPlace = ParsePlace(l.Cursor)
		if !isOurs || !isPlace || l.Cursor == "" {
			return l, msg.Invalid("after is %.100q, which is no cursor of this list: begin again without it, as one from before release 0.10.0 has expired", r.After)
		}
	}
	l.Limit, err = pageLimit(r.Limit)
	return l, err
}

// checkWorkflow returns the error that a list of all runs gets for its name. A survey takes any name, also a hidden one.
func checkWorkflow(ctx context.Context, d Door, r *client.Request, now func() time.Time) *msg.Error {
	var all msg.Request
	if err := Translate(&all, &client.Request{Operation: client.ListRuns, Namespace: r.Namespace, Kind: r.Kind, Limit: 1}, now); err != nil {
		return err
	}
	isNamed := func(k msg.Kind) bool { return k.Name == r.Kind && k.Form == msg.FormWorkflow && !k.Hidden() }
	if r.Namespace == "" && slices.ContainsFunc(d.Describe().Kinds, isNamed) {
		return nil
	}
	return d.Do(ctx, &all).Err // the data may have a workflow that the code lacks
}

// summariseRows describes the runs with a status.
func summariseRows(rows []msg.Row, status msg.WorkflowStatus) []answer.Workflow {
	runs := []answer.Workflow{}
	for n := range rows {
		row := &rows[n]
		if !row.Workflow.HasStatus(status) {
			continue
		}
		run := summarise(row.Ref, row.Workflow)
		if row.Parked != nil {
			run.Parked = new(parkedOf(row.Parked))
		}
		runs = append(runs, run)
	}
	return runs
}
