package views

import (
	"cmp"
	"context"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// groupReadsMax bounds the reads of all partitions for one page of groups. Each finds at least one group.
const groupReadsMax = 100

// Groups is a page of the groups of a view that have rows, in the order of their bytes.
type Groups struct {
	Groups []string `json:"groups"`
	Next   string   `json:"next"` // the last group; empty on the last page
}

// Groups returns the groups after one, which may be empty. It also answers during a rebuild.
// A page may be shorter than the limit although more follow.
func (v *Views) Groups(ctx context.Context, name, after string, limit int) (*Groups, *msg.Error) {
	if _, err := v.lookUp(ctx, name); err != nil {
		return nil, err
	}
	limit = cmp.Or(limit, LimitDefault)
	found := &Groups{Groups: []string{}}
	q := view.Query{View: name, Span: view.All, Stale: true}

	// Each read begins behind the last group that is known, so the rows of a large group are skipped.
	for range groupReadsMax {
		if after != "" {
			q.From = view.SpanOf(after, "", "").Before
		}
		q.Limit = limit - len(found.Groups) + 1
		page, refusal := v.Page(ctx, &q)
		if refusal != nil {
			return nil, refusal
		}

		for _, row := range page.Rows {
			at, err := view.ParsePlace(row.Place)
			switch {
			case err != nil:
				return nil, unreadable(err)
			case at.Group == after:
			case len(found.Groups) == limit:
				found.Next = after
				return found, nil
			default:
				found.Groups, after = append(found.Groups, at.Group), at.Group
			}
		}
		if !page.More {
			return found, nil
		}
	}
	found.Next = after
	return found, nil
}
