package family

import (
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func flow(id string) msg.Ref { return msg.Ref{Kind: "flow", Key: id} }

// failedCaller returns a failed run that has called some ids.
func failedCaller(ids ...string) History {
	var entry msg.Entry
	for _, id := range ids {
		entry.Steps = append(entry.Steps, msg.Step{Kind: msg.StepChild, Name: flow(id).String()})
	}
	return History{Workflow: &msg.Workflow{Run: 1, Status: msg.WorkflowFailed, Marked: true}, Journal: [][]byte{msg.AppendEntry(nil, &entry)}}
}

func decide(old History, read func(msg.Holder) (History, *msg.Error)) (Plan, *msg.Error) {
	return Decide(Restart{Target: flow("root"), Old: old, Options: msg.RestartChildren, Read: read, Kinds: []msg.Kind{{Name: "flow", Form: msg.FormWorkflow}}})
}

func TestRunsThatCallEachOtherAreReadOnce(t *testing.T) {
	reads := 0
	plan, err := decide(failedCaller("a", "b"), func(msg.Holder) (History, *msg.Error) {
		reads++
		return failedCaller("root", "a", "b"), nil
	})
	if err != nil || reads != 2 || len(plan.Verdicts) != 2 {
		t.Errorf("got %+v and %v after %d reads, want two verdicts after two reads", plan, err, reads)
	}
}

func TestUnavailableChildFailsThePlan(t *testing.T) {
	down := msg.Errorf(msg.CodeUnavailable, "its node is down")
	_, err := decide(failedCaller("a"), func(msg.Holder) (History, *msg.Error) { return History{}, down })
	if err == nil || err.Code != down.Code {
		t.Errorf("got %v, want %v", err, down)
	}
}

func TestTooManyRunsAreRefused(t *testing.T) {
	ids := make([]string, runsMax+1)
	for n := range ids {
		ids[n] = strconv.Itoa(n)
	}
	_, err := decide(failedCaller(ids...), func(msg.Holder) (History, *msg.Error) { return History{}, nil })
	if err == nil || !strings.Contains(err.Message, "more than 100000 runs") {
		t.Errorf("got %v, want a refusal", err)
	}
}

func TestChildThatAFullQueueHasRefusedHasNotExpired(t *testing.T) {
	old := failedCaller("a")
	old.Workflow.Begin = []msg.Delivery{{Kind: msg.DeliveryOutcome, Step: 1, Err: msg.Errorf(msg.CodeResourceExhausted, "full")}}
	for queue, want := range map[string]int{"": 1, "jobs": 0} {
		plan, err := Decide(Restart{Target: flow("root"), Old: old, Kinds: []msg.Kind{{Name: "flow", Form: msg.FormWorkflow, Queue: queue}},
			Read: func(msg.Holder) (History, *msg.Error) { return History{}, nil }})
		if err != nil || len(plan.Children) != want {
			t.Errorf("queue %q: got %+v and %v, want %d questions", queue, plan.Children, err, want)
		}
	}
}

func TestRepeatIsRefusedIfStartsCannotPassItOn(t *testing.T) {
	var hidden hiddenRuns
	for n := range rewind.HiddenMax + 1 {
		hidden.distant = append(hidden.distant, flow(strconv.Itoa(n)))
	}
	if hidden.addTo(new(Plan)) == nil {
		t.Error("got a plan, want a refusal")
	}
}

func TestLateFirstTurnMayBeAPassOnlyUnderOldRules(t *testing.T) {
	h := History{Workflow: &msg.Workflow{StartedAt: 1}}
	for entry, want := range map[*msg.Entry]bool{{Time: 1}: false, {Time: 2}: true, {Time: 2, Rules: msg.RulesUnified}: false} {
		if got := mayFollowPass(new(run), h, []msg.Entry{*entry}); got != want {
			t.Errorf("%+v: got %v, want %v", entry, got, want)
		}
	}
}
