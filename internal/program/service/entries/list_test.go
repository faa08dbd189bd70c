package entries

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a range of a list has the stored items and those of the turn, and reads no others. Method: all ranges
// of a short list over each sort of source, and a count of the stored items that are read.

var _ msg.ItemSeeker = (*field.View)(nil) // or each range would read from the first item

// numbered is a stored list whose items are their indexes.
type numbered struct {
	msg.Fields
	name   string
	length int
	read   int
}

func (s *numbered) Len(field string) int {
	if field != s.name {
		return 0
	}
	return s.length
}

func (s *numbered) Items(field string, yield func(int, []byte) bool) { s.ItemsFrom(field, 0, yield) }

func (s *numbered) ItemsFrom(field string, from int, yield func(int, []byte) bool) {
	for index := from; index < s.Len(field); index++ {
		s.read++
		if !yield(index, fmt.Append(nil, index)) {
			return
		}
	}
}

func TestRangeOfAListReadsOnlyItsItems(t *testing.T) {
	const stored, added = 6, 3
	plain := &numbered{name: "Log", length: stored}
	lower := &numbered{name: "log", length: stored}
	bounds := []int{math.MinInt, -1, 0, 1, stored - 1, stored, stored + 1, stored + added, stored + added + 1, math.MaxInt}

	for name, c := range map[string]struct {
		source msg.Fields
		reads  *int // nil: the source cannot seek
	}{
		"a turn":       {plain, &plain.read},
		"another case": {&Respelled{Source: lower, Spellings: []Spelling{{Declared: "Log", Stored: "log"}}}, &lower.read},
		"a snapshot":   {struct{ msg.Fields }{plain}, nil},
	} {
		l := BindList(nil, &Site{Field: "Log"}, c.source, nil)
		for n := range added {
			l.Append(fmt.Append(nil, stored+n))
		}

		for _, from := range bounds {
			for _, before := range bounds {
				var got, want []string
				for n := max(from, 0); n < min(before, stored+added); n++ {
					want = append(want, fmt.Sprint(n, "=", n))
				}

				plain.read, lower.read = 0, 0
				l.Range(from, before, func(index int, item []byte) bool {
					got = append(got, fmt.Sprint(index, "=", string(item)))
					return true
				})
				if !slices.Equal(got, want) {
					t.Errorf("%s, from %d before %d: got %q, want %q", name, from, before, got, want)
				}

				reads := min(max(before, 0), stored) - min(max(from, 0), stored)
				if c.reads != nil && *c.reads != max(reads, 0) {
					t.Errorf("%s, from %d before %d: got %d reads, want %d", name, from, before, *c.reads, max(reads, 0))
				}
			}
		}
	}
}

func TestClearEndsALoopOverAList(t *testing.T) {
	const stored, added = 3, 3
	for at := range stored + added {
		l := BindList(nil, &Site{Field: "Log"}, &numbered{name: "Log", length: stored}, nil)
		for n := range added {
			l.Append(fmt.Append(nil, stored+n))
		}

		yielded := 0
		l.Each(func(index int, _ []byte) bool {
			yielded++
			if index == at {
				l.Clear()
				for range stored + added {
					l.Append([]byte("0"))
				}
			}
			return true
		})
		if yielded != at+1 {
			t.Errorf("a Clear at item %d: got %d items, want %d", at, yielded, at+1)
		}
	}
}
