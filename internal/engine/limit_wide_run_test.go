package engine

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// wideRig has the run "w", which records one part of a turn, and whose next part lacks memory until it fits.
type wideRig struct {
	*rig
	fits  bool
	tries []uint32 // Turn.NeededKiB of each turn that was given up
}

func newWideRig(t *testing.T) *wideRig {
	r := &wideRig{rig: newFlowRig(t, Limits{})}
	r.program[msg.HandlerRun] = func(turn *msg.Turn) *msg.Outcome {
		isCancellation := func(d msg.Delivery) bool { return d.Kind == msg.DeliveryCancel && d.Name == msg.WideCancellation }
		switch {
		case turn.Message.Target.Key != "w" || r.fits || slices.ContainsFunc(turn.Deliveries, isCancellation):
			return interpret(turn)
		case turn.Entries == 0:
			return &msg.Outcome{Unfinished: true}
		}
		r.tries = append(r.tries, turn.NeededKiB)
		if turn.NeededKiB > 0 {
			return &msg.Outcome{Fault: "still", Passing: true, NeededKiB: turn.NeededKiB}
		}
		return &msg.Outcome{Fault: "too wide", NeededKiB: 7}
	}
	r.submitFlow("w", action{Do: "await"})
	return r
}

func (r *wideRig) wantParkedAfter(tries ...uint32) {
	r.t.Helper()
	parked := r.call(msg.Request{Operation: msg.OperationDescribe, Target: flowRef("w")}).Parked
	if len(parked) != 1 || parked[0].Reason != "too wide" || !slices.Equal(r.tries, tries) {
		r.t.Fatalf("got %+v after the turns %v, want the program's first reason after %v", parked, r.tries, tries)
	}
}

func TestWideRunIsTriedAgainAfterGrowingPausesButNotInAShortage(t *testing.T) {
	r := newWideRig(t)
	want(t, r.signal("w", "hello"), "")
	r.submitFlow("neighbour")
	r.wantCompleted("neighbour", "")
	r.wantParkedAfter(0)

	for range 6 {
		r.advance(time.Second)
	}
	r.wantParkedAfter(0, 7, 7)
	r.setShort(true)
	r.advance(time.Hour)
	r.wantParkedAfter(0, 7, 7)
	want(t, r.operate(msg.OperationResume, "w"), "")
	r.wantParkedAfter(0, 7, 7, 0)

	r.fits = true
	r.setShort(false)
	r.advance(time.Second)
	r.wantCompleted("w", "hello")
}

func TestCancellationOfAWideRunPassesItsOtherInputs(t *testing.T) {
	for name, crashes := range map[string]bool{"at once": false, "after a crash": true} {
		t.Run(name, func(t *testing.T) {
			r := newWideRig(t)
			want(t, r.signal("w", "hello"), "")
			r.setShort(true)
			r.holding[msg.HandlerRun] = crashes
			want(t, r.operate(msg.OperationCancel, "w"), "")
			if crashes {
				r.holding[msg.HandlerRun] = false
				r.restart(nil)
				r.advance(time.Millisecond)
			}
			if w := r.describe("w"); w.Status != msg.WorkflowCancelled {
				t.Errorf("got %s, want cancelled", w.Status)
			}
			r.sameAfterReplay()
		})
	}
}

func TestPartsOfACancellationGetOnlyTheRepliesThatWait(t *testing.T) {
	r := newFlowRig(t, Limits{})
	var got []string
	r.program[msg.HandlerRun] = func(turn *msg.Turn) *msg.Outcome {
		if turn.Entries == 0 {
			o := interpret(turn)
			o.Unfinished = true
			return o
		}
		if turn.Entries == 1 && len(turn.Deliveries) == 0 {
			return &msg.Outcome{Fault: "too wide", NeededKiB: 7}
		}
		var kinds []msg.DeliveryKind
		for _, d := range turn.Deliveries {
			kinds = append(kinds, d.Kind)
		}
		got = append(got, fmt.Sprint(kinds))
		return &msg.Outcome{Unfinished: len(got) < 3, TakesReplies: len(got) < 3}
	}

	r.submitFlow("w", action{Do: "activity", Name: "pay", Start: true}, action{Do: "call", Name: "x", Start: true}, action{Do: "call", Name: "y"})
	want(t, r.signal("w", "hello"), "")
	r.performed("pay", msg.TaskOutcome{Output: body("1")})
	want(t, r.operate(msg.OperationCancel, "w"), "")
	if wanted := []string{"[cancel]", "[outcome outcome outcome]", "[]", "[signal]"}; !slices.Equal(got, wanted) {
		t.Errorf("got the turns %v, want %v", got, wanted)
	}
	r.sameAfterReplay()
}

func TestTurnAfterOneThatWidensItsRunBeginsWithTheAttemptsOfThatOne(t *testing.T) {
	for _, widens := range []bool{false, true} {
		r := newFlowRig(t, Limits{})
		r.program[msg.HandlerRun] = func(turn *msg.Turn) *msg.Outcome {
			if turn.Entries > 0 {
				return &msg.Outcome{}
			}
			o := interpret(turn)
			o.Unfinished, o.Widens = true, widens
			return o
		}
		r.submitFlow("w", action{Do: "activity", Name: "pay"})

		wanted := []msg.Index{0, 0}
		if widens {
			wanted[1] = r.tasks[0].index
		}
		if !slices.Equal(r.awaited, wanted) {
			t.Errorf("with Widens %v: the turns await the records %v, want %v", widens, r.awaited, wanted)
		}
	}
}

// newAwaitingRig has the run "w", which stops the activity "pay" and awaits its outcome. It notes the inputs of the further turns.
func newAwaitingRig(t *testing.T) (*rig, *[]string) {
	r, turns, ended := newFlowRig(t, Limits{}), new([]string), false
	r.program[msg.HandlerRun] = func(turn *msg.Turn) *msg.Outcome {
		if turn.Entries == 0 {
			return interpret(turn)
		}
		var kinds []msg.DeliveryKind
		for _, d := range turn.Deliveries {
			kinds = append(kinds, d.Kind)
		}
		*turns = append(*turns, fmt.Sprint(kinds))

		ended = ended || slices.Contains(kinds, msg.DeliveryOutcome)
		o := &msg.Outcome{Unfinished: !ended, TakesReplies: !ended, AwaitsReply: !ended}
		if slices.Contains(kinds, msg.DeliveryCancel) {
			o.Drain, o.Grace = []msg.StepNumber{1}, true
		}
		return o
	}
	r.submitFlow("w", action{Do: "activity", Name: "pay"})
	want(t, r.operate(msg.OperationCancel, "w"), "")
	want(t, r.signal("w", "hello"), "")
	r.advance(time.Second)
	return r, turns
}

func TestRunThatAwaitsAReplyGetsNoOtherTurns(t *testing.T) {
	for name, c := range map[string]struct {
		act   func(*rig)
		turns string
	}{
		"the activity returns": {func(r *rig) { r.performed("pay", msg.TaskOutcome{Output: body("1")}) }, "[[cancel] [outcome] [signal]]"},
		"it never returns":     {func(*rig) {}, "[[cancel] [outcome] [signal]]"},
		"a crash":              {func(r *rig) { r.restart(nil) }, "[[cancel] [] [outcome] [signal]]"},
		"a termination":        {func(r *rig) { want(r.t, r.operate(msg.OperationTerminate, "w"), "") }, "[[cancel]]"},
	} {
		t.Run(name, func(t *testing.T) {
			r, turns := newAwaitingRig(t)
			c.act(r)
			for range (msg.StopFinishTime + msg.StoppedAttemptTime) / time.Second {
				r.advance(time.Second)
			}
			if got := fmt.Sprint(*turns); got != c.turns {
				t.Errorf("got the turns %s, want %s", got, c.turns)
			}
			r.sameAfterReplay()
		})
	}
}
