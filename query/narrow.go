package query

import (
	"slices"

	"modernc.org/sqlite/vtab"

	"github.com/holdfast-io/holdfast/internal/api/survey"
)

// This file passes on what lets a table that is not sorted read less: bounds, and an order in time.

// useBounds makes the bounds of the key and of the time arguments of the plan, after those of useEqual.
func (p *plan) useBounds(info *vtab.IndexInfo) {
	names := p.Names()
	for n := range info.Constraints {
		c := &info.Constraints[n]
		if !c.Usable || c.Op == vtab.OpEQ || operators[c.Op] == "" || c.Column < 0 || !p.selects[c.Column] {
			continue
		}
		if c.Column == 1 || names[c.Column] == p.Chronicle {
			c.ArgIndex = len(p.equal) + len(p.bounds)
			p.bounds = append(p.bounds, survey.Condition{Column: c.Column, Operator: operators[c.Op]})
		}
	}
}

// useOrder takes the rows in their order of time, if the query then needs only the first ones.
//
// Each row costs more in that order. SQLite shows a LIMIT only if it also shows all conditions of the query,
// so the table then knows whether its first rows will do.
func (p *plan) useOrder(info *vtab.IndexInfo) {
	names := p.Names()
	if len(info.OrderBy) != 1 || info.OrderBy[0].Column < 0 || names[info.OrderBy[0].Column] != p.Chronicle || !p.orders {
		return
	}

	isLimited := false
	for _, c := range info.Constraints {
		switch {
		case c.Op == vtab.OpLIMIT || c.Op == vtab.OpOFFSET:
			isLimited = true
		case c.ArgIndex < 0 || !slices.Contains(p.Indexed, names[c.Column]):
			return
		}
	}
	if !isLimited {
		return
	}

	info.OrderByConsumed, p.order = true, survey.OldestFirst
	if info.OrderBy[0].Desc {
		p.order = survey.NewestFirst
	}
}

// selection returns the selection for the arguments of the plan. SQLite has its own rules for those that are no texts.
func (p *plan) selection(values []any) survey.Selection {
	s, names := survey.Selection{Columns: p.used, Order: p.order}, p.Names()
	for n, value := range values {
		c := survey.Condition{Operator: "="}
		if n < len(p.equal) {
			c.Column = p.equal[n]
		} else {
			c = p.bounds[n-len(p.equal)]
		}
		text, isText := value.(string)
		if !isText {
			continue
		}

		s.Comparisons = append(s.Comparisons, survey.Comparison{Column: names[c.Column], IsKey: c.Column == 1, Operator: c.Operator, Text: text})
		switch {
		case c.Operator == "=" && c.Column == 0:
			s.Kind = text
		case c.Operator == "=" && c.Column == 1:
			s.Key = text
		}
	}
	return s
}
