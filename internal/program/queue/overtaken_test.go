package queue

import (
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/burst"
)

// runsAfterDebounce asks with a place, and reports whether the ticket gets a permit once its key is quiet.
func (r *rig) runsAfterDebounce(place string) bool {
	r.marks = msg.MarksOf(msg.RareMarks{Queue: msg.QueueMarks{Place: place}})
	r.ask(msg.Note{Key: "doc"})
	r.marks = msg.Marks{}

	r.pass(2 * time.Second)
	if len(r.granted) == 0 {
		return false
	}
	r.next()
	return true
}

func crossedPlace(sender int, at msg.Time) string {
	place, _ := burst.Crossed("orders", burst.Place(msg.Ref{Kind: "editor", Key: fmt.Sprint(sender)}, at, 1, 0))
	return place
}

func TestLateStartOfAnotherApplicationIsSupersededForAnHour(t *testing.T) {
	r := newRig(Options{PerKey: Limits{Debounce: time.Second}})
	local := msg.Ref{Kind: "editor", Key: "1"}
	for _, step := range []struct {
		name  string
		after time.Duration
		place string
		runs  bool
	}{
		{"the first to arrive", 0, crossedPlace(1, 5), true},
		{"an earlier one", 0, crossedPlace(1, 4), false},
		{"an earlier one of another sender", 0, crossedPlace(2, 3), true},
		{"one of a local sender with that name", 0, burst.Place(local, 3, 1, 0), true},
		{"an earlier one of that local sender", 0, burst.Place(local, 2, 1, 0), true},
		{"one without a place", 0, "", true},
		{"a later one", 0, crossedPlace(1, 7), true},
		{"one between the two", noteTime - time.Minute, crossedPlace(1, 6), false},
		{"that one after the hour", 2 * time.Minute, crossedPlace(1, 6), true},
	} {
		r.pass(step.after)
		if got := r.runsAfterDebounce(step.place); got != step.runs {
			t.Errorf("%s: got runs=%v, want %v", step.name, got, step.runs)
		}
	}

	r.pass(noteTime + time.Minute)
	if left := r.leftovers(); left != "" || r.wake != 0 {
		t.Errorf("an idle queue has the maps %q and the reminder %d", left, r.wake)
	}
}

func TestPlaceFarAheadSupersedesNoStartWithTheRightTime(t *testing.T) {
	r := newRig(Options{PerKey: Limits{Debounce: time.Second}})
	ahead := func(d time.Duration) string { return crossedPlace(1, epoch.Add(d)) }
	for _, step := range []struct {
		name  string
		after time.Duration
		place string
		runs  bool
	}{
		{"one of a clock that is ahead", 0, ahead(30 * time.Minute), true},
		{"an earlier one of that clock", 0, ahead(29 * time.Minute), false},
		{"one of the corrected clock", 0, ahead(5 * time.Second), true},
		{"an earlier one of the corrected clock", 0, ahead(4 * time.Second), false},
		{"one just before the wrong time", 29*time.Minute + 30*time.Second, ahead(29*time.Minute + 30*time.Second), true},
		{"the greatest time", 0, crossedPlace(1, -1), true},
		{"one after that", 0, ahead(29*time.Minute + 40*time.Second), true},
	} {
		r.pass(step.after)
		if got := r.runsAfterDebounce(step.place); got != step.runs {
			t.Errorf("%s: got runs=%v, want %v", step.name, got, step.runs)
		}
	}
}

func TestKeyNotesThePlacesOfOnlyItsLastSenders(t *testing.T) {
	r := newRig(Options{PerKey: Limits{Debounce: time.Second}})
	for sender := range notesMax + 1 {
		r.runsAfterDebounce(crossedPlace(sender, 2))
	}
	if r.runsAfterDebounce(crossedPlace(1, 1)) {
		t.Errorf("the key has forgotten one of its last %d senders", notesMax)
	}
	if !r.runsAfterDebounce(crossedPlace(0, 1)) {
		t.Errorf("the key has notes of more than %d senders", notesMax)
	}
}
