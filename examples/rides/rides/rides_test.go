package rides

import (
	"errors"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/holdfasttest"
)

func TestPersonWhoRidesRefusesOtherEvents(t *testing.T) {
	riding := Person{With: "dora", Rides: 1}
	if r := holdfasttest.Take(moved, riding, Move{Role: Rider, Name: "rob", To: 2}); !errors.Is(r.Err, ErrRiding) {
		t.Errorf("a move: %+v", r)
	}
	if r := holdfasttest.Take(riderMatched, riding, Match{"rob", "dan", 2, 2}); !errors.Is(r.Err, ErrGone) || r.State != riding {
		t.Errorf("a match: %+v", r)
	}
	if r := holdfasttest.Take(riderEnded, riding, Ride{"rob", "dan"}); !errors.Is(r.Err, ErrGone) || r.State != riding {
		t.Errorf("the end of another ride: %+v", r)
	}
	if r := holdfasttest.Take(riderEnded, riding, Ride{"rob", "dora"}); r.Err != nil || r.State != (Person{Rides: 1}) {
		t.Errorf("the end of the ride: %+v", r)
	}
}

func TestCellListsThePeopleInIt(t *testing.T) {
	in := holdfasttest.Key("2")
	r := holdfasttest.Take(cellMoved, Cell{Riders: []string{"rob"}}, Move{Rider, "rob", 2, 2}, in)
	if r.Err != nil || !slices.Equal(r.State.Riders, []string{"rob"}) {
		t.Errorf("to where they are: %+v", r)
	}
	r = holdfasttest.Take(cellMoved, Cell{Riders: []string{"rob"}}, Move{Rider, "rob", 2, 3}, in)
	if r.Err != nil || len(r.State.Riders) > 0 {
		t.Errorf("away: %+v", r)
	}
}
