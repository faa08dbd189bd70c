package workflow

import (
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestFunctionThatACompensationRegistersIsPartOfIt(t *testing.T) {
	var e ending
	e.register(compensation{}, 0, false)
	e.register(compensation{}, 4, false)
	outer := e.compensations.pop()
	e.register(compensation{undo: outer.undo}, 9, true)
	want := []msg.Undo{{From: 1, Number: 1}, {From: 4, Number: 2}}
	if inner := e.cleanups.pop(); inner.undo != want[1] || !slices.Equal(e.undos, want) {
		t.Errorf("got %v among %v, want the last of %v", inner.undo, e.undos, want)
	}
}

func TestSkippedCompensationMustBeRegisteredAsBefore(t *testing.T) {
	for skipped, want := range map[msg.Undo]bool{{From: 3, Number: 1}: false, {From: 2, Number: 1}: true, {From: 3, Number: 2}: true} {
		e := ending{skipped: []msg.Undo{skipped}}
		e.register(compensation{}, 3, false)
		if got := e.lacksSkipped(); got != want {
			t.Errorf("%v: got %v, want %v", skipped, got, want)
		}
	}
}

func TestErrorOfACompensationNamesOnlyItsOwnFailedStep(t *testing.T) {
	var e ending
	if err := e.stepError(5, errTimeout()); !slices.Contains(err.Steps, 5) {
		t.Fatalf("got the steps %v, want 5", err.Steps)
	}
	for first, want := range map[msg.StepNumber][]msg.StepNumber{5: {5}, 6: nil} {
		if got := e.compensationError(msg.Errorf("own", "error"), first).Steps; !slices.Equal(got, want) {
			t.Errorf("from step %d: got %v, want %v", first, got, want)
		}
	}
}
