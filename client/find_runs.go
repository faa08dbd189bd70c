package client

import (
	"net/url"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// FindRuns returns a page of the runs of the workflow Kind, the newest first, as
// {"workflows":[{"id","status","started_at","ended_at",…}],"next":"…"}. Body may have a filter,
// {"prefix","schedule","open","attribute","value","since","until"}, and After and Limit choose the page. It needs the role operate.
const FindRuns Operation = "find_runs"

func (to *call) findRuns(r Request) error {
	if err := checkSegment("workflow", r.Kind); err != nil {
		return err
	}
	filter, err := answer.DecodeRunFilter(r.Body)
	if err != nil {
		return err
	}

	query := url.Values{"name": {r.Kind}}
	setPageParameters(r, query)
	if filter.Prefix != "" {
		query.Set("prefix", filter.Prefix)
	}
	if filter.Schedule != "" {
		query.Set("schedule", filter.Schedule)
	}
	if filter.Open {
		query.Set("is", answer.IsActive)
	}
	if filter.Attribute != "" {
		query.Set("attribute", filter.Selection())
	}
	if !filter.Since.IsZero() {
		query.Set("since", filter.Since.UTC().Format(time.RFC3339Nano))
	}
	if !filter.Until.IsZero() {
		query.Set("until", filter.Until.UTC().Format(time.RFC3339Nano))
	}

	to.target.Query = query
	return nil
}
