package cloudstate

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestFailedCommandWithoutCallerBecomesADeadLetter(t *testing.T) {
	for hasCaller, want := range map[bool]string{false: "s/m: no stock", true: ""} {
		current := &turn{Turn: &msg.Turn{Message: new(msg.Message)}, outcome: new(msg.Outcome)}
		c := &Command{Service: "s", Method: "m", HasCaller: hasCaller}
		current.end(c, &Commit{Steps: []Step{{Kind: StepResult, Result: Result{Code: codeUnknown, Failure: "no stock"}}}})
		if sent := len(current.outcome.Sends) > 0; c.GivenUp != want || sent == hasCaller {
			t.Errorf("caller %v: got the reason %q and the messages %+v, want %q", hasCaller, c.GivenUp, current.outcome.Sends, want)
		}
	}
}

func TestFailedCommandThatHasTakenEffectIsOnlyReported(t *testing.T) {
	failure := Step{Kind: StepResult, Result: Result{Code: codeUnknown, Failure: "no stock"}}
	for _, commit := range []*Commit{
		{Steps: []Step{{Kind: StepEffect}, failure}},
		{Steps: []Step{failure}, Events: []Any{{Type: "delta"}}},
	} {
		current := &turn{Turn: &msg.Turn{Message: new(msg.Message)}, outcome: new(msg.Outcome)}
		c := &Command{Service: "s", Method: "m"}
		if current.end(c, commit); c.GivenUp != "" || len(current.outcome.Unheard) != 1 {
			t.Errorf("%+v: got the dead letter %q and the reports %+v, want only a report", commit, c.GivenUp, current.outcome.Unheard)
		}
	}
}
