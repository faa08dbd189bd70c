package viewsink

import (
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Position says which rows of a partition a Table has. Without a claim, its Incarnation is 0.
type Position struct {
	Claim
	Open  msg.Index // of the feed; 0 before the first set
	Place string    // the last one of that set; End if the set is whole, and before the first one
}

// IsOf reports whether two claims are of one sink, in any incarnations.
func (c Claim) IsOf(other Claim) bool { return c.Sink == other.Sink && c.View == other.View }

// Check returns an *AheadError or ErrLost unless the position is that of a claim.
func (p *Position) Check(c Claim) error {
	switch {
	case p.Incarnation > c.Incarnation, p.Incarnation != 0 && !p.IsOf(c):
		return &AheadError{By: p.Claim}
	case p.Incarnation < c.Incarnation:
		return fmt.Errorf("%w, because the table was dropped or restored", ErrLost)
	}
	return nil
}

// Move moves the position past a batch, unless it is there, and returns the rows that the table may lack. It refuses a
// batch of an older set, and one that would leave a gap.
func (p *Position) Move(b *Batch) ([]Row, error) {
	after := p.Place
	switch {
	case p.Open > b.Feed.Open:
		return nil, &AheadError{By: p.Claim}
	case p.Open == b.Feed.Sealed && after == End && b.After == "":
		after = ""
	case p.Open != b.Feed.Open || after < b.After:
		return nil, fmt.Errorf("%w, because the database was set back", ErrLost)
	}
	p.Open, p.Place = b.Feed.Open, max(after, b.Last)
	return slices.DeleteFunc(slices.Clone(b.Rows), func(r Row) bool { return r.Key <= after && !r.isKept }), nil
}
