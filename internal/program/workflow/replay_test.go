package workflow_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
	"github.com/holdfast-io/holdfast/internal/program/workflow/workflowtest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: an ended run is judged as it would have been at its last wait.

// callAndSend calls an activity, and sends a message in its last turn.
func callAndSend(input, message string) function {
	return func(x *workflow.Context, _ string) (string, *msg.Error) {
		result := get(x, activity(x, input))
		x.Send(msg.Outgoing{Target: msg.Ref{Kind: "entity", Key: "e"}, Handler: "do", Payload: text(message)})
		return result + message, nil
	}
}

func endedRun(t *testing.T, fn function) *workflowtest.Instance {
	e := serve(t, fn).engine()
	i := e.Start("w", "1", "")
	e.Run()
	if !i.Header.Status.Ended() {
		t.Fatalf("the run has not ended: %v", i)
	}
	return i
}

func faultAtLastWait(t *testing.T, i *workflowtest.Instance, fn function) string {
	w, journal := workflow.AtLastWait(&i.Header, msg.Journal(i.Journal))
	if w == nil {
		t.Fatalf("nothing to replay in %v", i)
	}
	return workflow.Replay(t.Context(), serve(t, fn), i.Ref, w, journal).Fault
}

func TestEndedRunIsReplayedUpToItsLastWait(t *testing.T) {
	locks := func(x *workflow.Context, input string) (string, *msg.Error) {
		if err := x.TakeLocks(lockedKeys, nil); err != nil {
			return "", err
		}
		return callAndSend("a", "m")(x, input)
	}
	i := endedRun(t, callAndSend("a", "m"))

	for name, c := range map[string]struct {
		code function
		want string
	}{
		"the same code":     {callAndSend("a", "m"), ""},
		"another last turn": {callAndSend("a", "other"), ""},
		"another input":     {callAndSend("b", "m"), "step 1"},
		"an early end":      {func(*workflow.Context, string) (string, *msg.Error) { return "", nil }, "ends before this step"},
		"new locks":         {locks, "step 1"},
	} {
		if got := faultAtLastWait(t, i, c.code); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: the fault is %q, want %q", name, got, c.want)
		}
	}
}

func TestAcceptanceInTheLastTurnCounts(t *testing.T) {
	e := serve(t, callAndSend("a", "m")).engine()
	i := e.Start("w", "1", "")
	e.Deliver(i, 1)
	changed := serve(t, callAndSend("b", "m"))
	accept := workflow.Replay(t.Context(), changed, i.Ref, &i.Header, msg.Journal(i.Journal)).Accept
	if accept == nil {
		t.Fatal("the difference cannot be accepted")
	}

	e.Program = changed
	i.Header.Begin = []msg.Delivery{*accept}
	i.Arrived = append(i.Arrived, *accept)
	e.CompleteStep(i, 1, "A", nil)
	e.Deliver(i, 2)
	i.Header.Begin = nil
	ended(t, i, "Am")

	if got := faultAtLastWait(t, i, callAndSend("b", "m")); got != "" {
		t.Error(got)
	}
}

func TestSomeRunsHaveNoLastWait(t *testing.T) {
	short := endedRun(t, func(*workflow.Context, string) (string, *msg.Error) { return "", nil })
	long := endedRun(t, callAndSend("a", "m"))

	for name, c := range map[string]struct {
		status  msg.WorkflowStatus
		journal msg.Fields
	}{
		"one turn":   {msg.WorkflowCompleted, msg.Journal(short.Journal)},
		"open":       {msg.WorkflowRunning, msg.Journal(long.Journal)},
		"terminated": {msg.WorkflowTerminated, msg.Journal(long.Journal)},
		"erased":     {msg.WorkflowCompleted, nil},
	} {
		if w, _ := workflow.AtLastWait(&msg.Workflow{Status: c.status}, c.journal); w != nil {
			t.Errorf("%s: the run would be replayed", name)
		}
	}
}

// The law has the exception of TestGeneratedRunsThatHaveEndedFitTheirCode.
func TestGeneratedRunsFitTheirCodeAtTheirLastWait(t *testing.T) {
	isOwnStep := func(name string) bool { return !strings.HasPrefix(name, "edition") }
	replayed := 0
	for seed := range fulltest.Count(200, programsFull) {
		w := record(seed)
		isGuessed := w.code.Locks && w.header.Seed.IsZero() && !slices.ContainsFunc(stepsOf(w.journal), isOwnStep)
		w.header.Hold = msg.Holder{} // as the engine leaves it
		header, journal := workflow.AtLastWait(&w.header, w.journal)
		if header == nil || isGuessed {
			continue
		}

		replayed++
		w.header, w.journal = *header, journal.(msg.Journal)
		if o := w.ask(msg.ModeQuery, msg.HandlerCheck, nil); o.Fault != "" {
			t.Errorf("program %d: %s", seed, o.Fault)
		}
	}
	if replayed == 0 {
		t.Error("no run was replayed")
	}
}
