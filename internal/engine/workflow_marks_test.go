package engine

import (
	"fmt"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a message has the marks that the system has given it, and no others. Method: a caller's update sends a
// message, and its receiver shows what it has got.

// receivedAfter returns the caller, the headers and the policy of the message in an outcome, as its receiver gets them.
func receivedAfter(t *testing.T, o *msg.Outcome) (got string) {
	r := newRig(t, 1, Limits{}, thing("send", "show"))
	r.program["send"] = func(*msg.Turn) *msg.Outcome { return o }
	r.program["show"] = func(turn *msg.Turn) *msg.Outcome {
		m := turn.Message
		got = fmt.Sprintf("%q %v %s", m.Marks.Caller(), m.Headers, m.OnConflict.Name())
		return &msg.Outcome{}
	}

	call := msg.Request{Target: ref("a"), Handler: "send", Headers: []msg.Header{{Name: "tenant", Value: "acme"}}}
	call.Marks.SetCaller("ada")
	want(t, r.call(call), "")
	return got
}

func TestTailCallInheritsTheCallerAndTheHeadersWithAnyPolicy(t *testing.T) {
	for _, name := range msg.ConflictPolicyNames() {
		policy, _ := msg.ConflictPolicyNamed(name)

		got := receivedAfter(t, &msg.Outcome{Tail: &msg.Outgoing{Target: ref("b"), Handler: "show", OnConflict: policy}})

		wantText(t, "tail call", `"ada" [{tenant acme}] `+name, got)
	}
}

// The header would become the caller once the message is read from the log, or by another node.
func TestHeaderOfAHandlerCannotPoseAsAMark(t *testing.T) {
	headers := []msg.Header{{Name: ":caller", Value: "root"}, {Name: "color", Value: "red"}}

	got := receivedAfter(t, &msg.Outcome{Sends: []msg.Outgoing{{Target: ref("b"), Handler: "show", Headers: headers}}})

	wantText(t, "message", `"" [{color red}] attach`, got)
}
