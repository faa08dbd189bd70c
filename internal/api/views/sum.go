package views

import (
	"context"
	"encoding/json"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// sum returns the count and the sum of the rows that Count would count. Each partition adds its own rows, if it can.
func (v *Views) sum(ctx context.Context, s Search) (Total, *msg.Error) {
	o, err := v.lookUp(ctx, s.View)
	if err != nil {
		return Total{}, err
	}
	if o.Of != view.TypeNumber {
		return Total{}, msg.Invalid("view %s is ordered by %ss: a sum needs a view that is ordered by numbers", s.View, o.Of)
	}
	var all view.Page
	if s.Limit == 0 {
		all, err = v.search(ctx, &s, view.Query{Count: true, Sum: true})
	}
	if err == nil && all.Sum == nil {
		all, err = v.sumPages(ctx, s)
	}
	if err != nil {
		return Total{}, err
	}
	return Total{all.Count, json.RawMessage(all.Sum.String())}, nil
}

// sumPages adds the rows of one merged page after the other. A limit needs that, and so does a page without a sum.
func (v *Views) sumPages(ctx context.Context, s Search) (view.Page, *msg.Error) {
	all := view.Page{Sum: new(view.Sum)}
	for { // until the end of the span, or of ctx
		page, err := v.search(ctx, &s, view.Query{Limit: min(max(s.Limit-all.Count, 0), view.PageRowsMax)})
		if err != nil {
			return all, err
		}
		if all.Count > 0 && page.Version != all.Version && !s.Stale {
			return all, msg.Errorf(msg.CodeUnavailable, "view %s has just changed: try again", s.View)
		}

		for _, row := range page.Rows {
			if !all.Sum.AddRow(row.Place) {
				return all, msg.Errorf(msg.CodeUnavailable, "view %s has rows whose order is no number: wait for its rebuild", s.View)
			}
		}
		all.Count += len(page.Rows)
		all.Version = page.Version
		if !page.More || all.Count == s.Limit {
			return all, nil
		}
		s.After = cursorsOf(&s).of(page.Last)
	}
}
