package journal_test

import (
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/journal"
)

func patchStep(name string) msg.Step {
	return msg.Step{Kind: msg.StepPatch, Name: name, Hash: journal.PatchRequest(name).Hash}
}

func TestStepKeepsItsNumberWhenTheCodeLeavesOutAPatch(t *testing.T) {
	var c journal.Cursor
	c.BeginReplay(&msg.Entry{Steps: []msg.Step{patchStep("old"), {Kind: msg.StepCall}}}, true, false)
	if c.Peek().Kind != msg.StepCall || c.SegmentEnd() != 2 || c.AtCut() {
		t.Fatalf("got %+v, want the call ahead as step 2", c)
	}
	call := &journal.Request{Kind: msg.StepCall}
	c.Pass(c.Take(call))
	if c.Steps() != 2 || !c.AtCut() || c.Take(call) != nil {
		t.Errorf("got %+v, want the cut after step 2", c)
	}
	if isNew, isStep := c.Patch("old"); !isNew || isStep {
		t.Errorf("a later Patch: got %v and %v, want the new way without a step", isNew, isStep)
	}
}

func TestPatchThatIsAskedTooEarlyDiffersUntilThatIsAccepted(t *testing.T) {
	var c journal.Cursor
	c.BeginReplay(&msg.Entry{}, false, false)
	c.Patch("moved")
	c.BeginReplay(&msg.Entry{Steps: []msg.Step{patchStep("moved")}}, false, false)
	c.SkipPatches(nil)
	run := msg.Ref{Kind: "w", Key: "1"}
	var m *journal.Mismatch
	if err := c.Differences.Verdict(run, nil, nil); !errors.As(err, &m) || m.Workflow != run {
		t.Fatalf("got %v, want a mismatch of %v", err, run)
	}
	if err := c.Differences.Verdict(run, nil, []msg.Delivery{*m.Acceptance()}); err != nil {
		t.Errorf("with an acceptance: %v", err)
	}
}

func turn(number uint64) *msg.Turn {
	return &msg.Turn{Run: number, Message: &msg.Message{}, BytesMax: 4000}
}

func TestWriterIgnoresRequestsAfterItsTurn(t *testing.T) {
	var w journal.Writer
	o := w.Begin(turn(1), false)
	w.End()
	w.Send(&msg.Outgoing{})
	w.SetTimer(1, 1)
	w.StopActivity(2)
	w.OpenPromise(3, nil)
	if !reflect.DeepEqual(o, &msg.Outcome{Run: 1}) {
		t.Errorf("got %+v, want an empty outcome", o)
	}
}

func TestTurnIsFullWithABatchOfBytes(t *testing.T) {
	var w journal.Writer
	w.SetLimits(turn(1))
	w.Begin(turn(1), false)
	for _, size := range []int{0, msg.BatchBytes(w.BytesMax())} {
		w.AddStep(&journal.Request{Kind: msg.StepLocal}).Output.Body = make([]byte, size)
		if got := w.IsFull(); got != (size > 0) {
			t.Errorf("after %d bytes: got full %v", size, got)
		}
	}
}

func TestPostponedRequestsMoveToTheNextTurn(t *testing.T) {
	var w journal.Writer
	first := w.Begin(turn(1), false)
	w.StopActivity(1)
	w.NoteOpening()
	w.StopActivity(2)
	rest := w.Postpone()
	if !slices.Equal(first.Stop, []msg.StepNumber{1}) {
		t.Errorf("got the stops %v in the first turn, want 1", first.Stop)
	}
	second := w.Begin(turn(2), true)
	w.Resume(&rest)
	if second.Run != 2 || !slices.Equal(second.Stop, []msg.StepNumber{2}) {
		t.Errorf("got the stops %v in turn %d, want 2 in turn 2", second.Stop, second.Run)
	}
}
