package engine

import (
	"fmt"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: the policy of a start, the state of the present run and the equality of their inputs decide what the start does.
// Method: a table of all combinations, judged by the reply and by the run that the id has afterwards.

func TestStartFollowsItsPolicyAndThePresentRun(t *testing.T) {
	const begins, joins, result, conflict = "begins a run", "joins the run", "gets the run's result", "conflicts"
	type byInput struct{ equal, other string }
	cases := []struct {
		policy                  msg.ConflictPolicy
		open, completed, failed byInput
	}{
		{msg.ConflictAttach, byInput{joins, conflict}, byInput{result, conflict}, byInput{result, conflict}},
		{msg.ConflictReject, byInput{conflict, conflict}, byInput{conflict, conflict}, byInput{conflict, conflict}},
		{msg.ConflictReplace, byInput{joins, begins}, byInput{result, begins}, byInput{result, begins}},
		{msg.ConflictRenew, byInput{joins, joins}, byInput{begins, begins}, byInput{begins, begins}},
		{msg.ConflictRejectIfOpen, byInput{conflict, conflict}, byInput{begins, begins}, byInput{begins, begins}},
		{msg.ConflictRenewIfFailed, byInput{joins, conflict}, byInput{result, conflict}, byInput{begins, begins}},
	}
	if len(cases) != len(msg.ConflictPolicyNames()) {
		t.Fatalf("the table has %d policies, want %v", len(cases), msg.ConflictPolicyNames())
	}

	// start brings an id into a state, starts it again, and returns what that start has done.
	start := func(t *testing.T, policy msg.ConflictPolicy, state string, isEqual bool) string {
		r := newFlowRig(t, Limits{})
		actions := []action{{Do: "await"}}
		if state == "failed" {
			actions = append(actions, action{Do: "fail"})
		}
		present := &msg.Workflow{}
		if state != "absent" {
			r.submitFlow("w", actions...)
			if state != "open" {
				want(t, r.signal("w", "end"), "")
			}
			present = r.describe("w")
		}

		if !isEqual {
			actions = append(actions, action{Do: "await"})
		}
		a := r.request(msg.Request{Target: flowRef("w"), Handler: msg.HandlerRun, Payload: script(actions...), OnConflict: policy})

		switch now := r.describe("w"); {
		case a.isWaiting() && now.Run != present.Run:
			return begins
		case a.isWaiting() && len(now.Callers) == len(present.Callers)+1:
			return joins
		case a.isWaiting() || now.Run != present.Run:
			return fmt.Sprintf("leaves the run %+v", now)
		}
		switch reply := a.reply(t); {
		case msg.IsStartConflict(reply.Err, flowRef("w")):
			return conflict
		case present.Status.Ended() && string(reply.Payload.Body) == string(present.Output.Body) && fmt.Sprint(reply.Err) == fmt.Sprint(present.Err):
			return result
		default:
			return fmt.Sprintf("gets the reply %+v", reply)
		}
	}

	for _, c := range cases {
		t.Run(c.policy.Name(), func(t *testing.T) {
			for state, wanted := range map[string]byInput{"absent": {begins, begins}, "open": c.open, "completed": c.completed, "failed": c.failed} {
				if got := (byInput{start(t, c.policy, state, true), start(t, c.policy, state, false)}); got != wanted {
					t.Errorf("the run is %s: got %+v, want %+v", state, got, wanted)
				}
			}
		})
	}
}
