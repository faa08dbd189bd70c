package workflow

import (
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func addTo(table *stepTable, kind msg.StepKind, step msg.StepNumber) *Future {
	f := &Future{kind: kind, step: step}
	table.joinBatch(step)
	table.add(f, false)
	return f
}

func TestBatchEndsWithItsStepsUnlessOneWasCancelled(t *testing.T) {
	for name, c := range map[string]struct {
		end   func(*stepTable, *Future)
		state stepState
		batch msg.StepNumber
	}{
		"open":      {func(*stepTable, *Future) {}, stepNormal, 1},
		"completed": {func(table *stepTable, f *Future) { table.complete(f, msg.Payload{}, nil) }, stepNormal, 2},
		"stopped":   {func(table *stepTable, f *Future) { table.stop(f, errTimeout()) }, stepStopped, 2},
		"cancelled": {(*stepTable).cancel, stepCancelled, 1},
	} {
		table := newStepTable()
		first := addTo(&table, msg.StepActivity, 1)
		c.end(&table, first)
		if next := addTo(&table, msg.StepActivity, 2); first.state != c.state || next.batch != c.batch {
			t.Errorf("%s: got state %d and then batch %d, want %d and %d", name, first.state, next.batch, c.state, c.batch)
		}
	}
}

func TestDrainingActivityIsUnfinishedUntilItsAttemptReturns(t *testing.T) {
	table := newStepTable()
	f := addTo(&table, msg.StepActivity, 1)
	table.stop(f, errTimeout())
	table.drain(f)
	if len(table.stoppedAttempts()) != 1 || len(table.unfinishedSteps()) != 1 {
		t.Fatalf("got %+v, want one unfinished attempt", table)
	}
	table.complete(table.arrive(1, nil), msg.Payload{}, nil)
	if len(table.open) != 0 || table.effects != 0 || f.err == nil {
		t.Errorf("got %+v and the error %v, want an empty table and the timeout", table, f.err)
	}
}

func TestOnlyCancelledActivitiesWithoutAnOutcomeAreReopened(t *testing.T) {
	table := newStepTable()
	table.cancel(addTo(&table, msg.StepActivity, 1))
	table.cancel(addTo(&table, msg.StepActivity, 2))
	table.cancel(addTo(&table, msg.StepTimer, 3))
	table.arrive(1, nil)
	table.reopenCancelled()
	if got := sorted(table.open); !slices.Equal(got, []msg.StepNumber{2}) {
		t.Errorf("got the open steps %v, want 2", got)
	}
}

func TestFinisherWaitsForTheLastMessage(t *testing.T) {
	table := newStepTable()
	messages := []*Future{addTo(&table, msg.StepSend, 1), addTo(&table, msg.StepSend, 2)}
	finisher := table.addFinisher()
	for _, f := range messages {
		if got := table.firstUnhandled(); finisher.done || got[0] != f.step {
			t.Fatalf("got done %v and the steps %v, want a wait for %d", finisher.done, got, f.step)
		}
		table.complete(f, msg.Payload{}, nil)
	}
	if !finisher.done {
		t.Error("the finisher still waits")
	}
}
