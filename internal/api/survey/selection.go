package survey

import (
	"strings"
	"time"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Selection describes the part of a table that a query needs. A table may yield more.
type Selection struct {
	Kind, Key string   // the values of the first two columns; empty means all
	Columns   []string // that are used
	Range     *Range   // of a sorted table; nil means all

	// Comparisons are those of the query with texts, if the table is not sorted.
	Comparisons []Comparison
	// Order is that of the rows by Table.Chronicle, which the table must obey.
	Order Order
}

// Range selects rows of a sorted table.
type Range struct {
	Conditions []Condition // on the first column; if one of them is =, those on the second may follow
	Reverse    bool
}

// Condition compares a column with a value that is not nil.
type Condition struct {
	Column   int
	Operator string // =, <, <=, > or >=
	Value    any
}

// Comparison compares a column with a text.
type Comparison struct {
	Column   string
	IsKey    bool   // it is the second column
	Operator string // as in Condition
	Text     string
}

// Order is an order of rows in time.
type Order uint8

// The orders.
const (
	AnyOrder Order = iota
	OldestFirst
	NewestFirst
)

// equal returns the text that a column must have, and reports whether there is one.
func (s *Selection) equal(column string) (text string, found bool) {
	for _, c := range s.Comparisons {
		if c.Column == column && c.Operator == "=" {
			return c.Text, true
		}
	}
	return "", false
}

// bounds returns the texts that some columns are between, both included. An empty one is no bound.
func (s *Selection) bounds(of func(Comparison) bool) (lower, upper string) {
	for _, c := range s.Comparisons {
		if !of(c) || !utf8.ValidString(c.Text) { // nodes exchange only valid texts
			continue
		}
		if c.Operator[0] != '<' {
			lower = max(lower, c.Text)
		}
		if c.Operator[0] != '>' && (upper == "" || c.Text < upper) {
			upper = c.Text
		}
	}
	return lower, upper
}

// keys returns the first and the last key that the query may need.
func (s *Selection) keys() (first, last string) {
	return s.bounds(func(c Comparison) bool { return c.IsKey })
}

// period returns the first and the last time in a column that the query may need. 0 is no bound.
func (s *Selection) period(column string) (since, until msg.Time) {
	lower, upper := s.bounds(func(c Comparison) bool { return c.Column == column })
	if until = timeOfText(upper); until != 0 {
		until = until.Add(time.Millisecond - 1) // the texts end with milliseconds
	}
	return timeOfText(lower), until
}

// timeOfText returns the first time whose text begins with a given one, or 0 if it is no beginning of TimeLayout.
func timeOfText(text string) msg.Time {
	t, err := time.Parse(TimeLayout[:min(len(text), len(TimeLayout))], text)
	isBeginning := err == nil && strings.HasPrefix(t.Format(TimeLayout), text) // a layout that ends within the hour reads a month there
	if !isBeginning || t.Year() <= 1970 || t.Year() > 2200 {                   // msg.Time has no others
		return 0
	}
	return msg.TimeOf(t)
}
