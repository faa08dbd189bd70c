package holdfast

import (
	"encoding/json"
	"fmt"
	"iter"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// The sizes of the pages of FindRuns. A caller often wants only the last few runs, and each row costs a request
// within the server.
const (
	runPageFirst = 100
	runPageMax   = 1000
)

// RunFilter selects runs for [Workflow.FindRuns]. A run must match each field that is set.
type RunFilter struct {
	Prefix   string // of the id; an empty one matches every run
	Schedule string // the id of one schedule of the workflow: only the runs whose id is that, "@" and a due time
	Open     bool   // only runs that have not ended

	// Attribute names an [Attribute], and Value is its JSON, or the text of a string. Set both, or neither.
	Attribute, Value string

	Since, Until time.Time // bound FoundRun.StartedAt; both are included
}

// FoundRun is a run that [Workflow.FindRuns] has found.
type FoundRun struct {
	ID     string
	Status string // as in [WorkflowStatus]

	// StartedAt orders the runs, so it is never zero. While the run is scheduled, it is the time at which its start has
	// arrived, although [WorkflowStatus] has none then.
	StartedAt time.Time
	EndedAt   time.Time // zero while it is open
}

// FindRuns yields the present run of each id that matches a filter, the newest first. It reads a page at a time, so the loop
// may cancel or terminate the runs. An error is the last thing that it yields: a partition that does not answer never
// shortens the list. It needs the role operate. In an activity, it also finds the activity's own run.
//
// A run that starts during the loop is left out. So is one whose start moves before its page is read, by a Tail, a restart
// or the end of its delay. To end all open runs, repeat the loop until it finds none.
//
// With Prefix or Schedule, a loop reads the ids that begin with it. Otherwise, with an attribute, it visits all runs of the
// workflow once, so use a [View] for frequent questions. Such a loop leaves out a run that begins to match later.
//
// Errors: [ErrInvalidArgument] for an Attribute without a Value or the reverse, or a Since after Until; [ErrNotFound] if neither the
// code of the server nor its data has the workflow, or the attribute.
func (w Workflow[In, Out]) FindRuns(c *ClientContext, f RunFilter) iter.Seq2[FoundRun, error] {
	return findRuns(c, w.declaration.Kind.Name, f)
}

func findRuns(c *ClientContext, workflow string, f RunFilter) iter.Seq2[FoundRun, error] {
	return func(yield func(FoundRun, error) bool) {
		sent := answer.RunFilter{
			Prefix: f.Prefix, Schedule: f.Schedule, Open: f.Open, Attribute: f.Attribute, Value: f.Value, Since: f.Since.UTC(), Until: f.Until.UTC(),
		}
		if !utf8.ValidString(f.Prefix) { // it may end within a character, and JSON would change it
			sent.Prefix = ""
		}
		r, err := firstRunPage(workflow, sent)
		if err != nil {
			yield(FoundRun{}, err)
			return
		}

		for { // each page begins at an earlier run
			page, err := readRunPage(c, r)
			if err != nil {
				yield(FoundRun{}, err)
				return
			}

			for _, run := range page.Workflows {
				if strings.HasPrefix(run.ID, f.Prefix) && !yield(FoundRun(run), nil) {
					return
				}
			}

			if page.Next == "" {
				return
			}
			r.After, r.Limit = page.Next, runPageMax
		}
	}
}

// firstRunPage returns the request for the first page.
func firstRunPage(workflow string, filter answer.RunFilter) (client.Request, error) {
	if err := filter.Check(); err != nil {
		return client.Request{}, ErrInvalidArgument.Withf("%v", err)
	}
	body, err := json.Marshal(filter)
	if err != nil {
		return client.Request{}, ErrInvalidArgument.Withf("the period of the filter: %v", err)
	}

	return client.Request{Operation: client.FindRuns, Kind: workflow, Body: body, Limit: runPageFirst}, nil
}

func readRunPage(c *ClientContext, r client.Request) (*answer.FoundRuns, error) {
	reply, err := c.invoke(r)
	if err != nil {
		return nil, err
	}
	page := new(answer.FoundRuns)
	if err := json.Unmarshal(reply.Body, page); err != nil {
		return nil, fmt.Errorf("decode the runs of workflow %s: %w", r.Kind, err)
	}
	if len(page.Unavailable) > 0 { // a proxy may ask for partial answers
		return nil, ErrUnavailable.Withf("the list of runs lacks log group %d: see holdfast cluster status", page.Unavailable[0].Group)
	}
	return page, nil
}
