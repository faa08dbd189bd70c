package engine

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestRequestsThatArriveWhileAMessageWithTheirKeyRunsRepeatIt(t *testing.T) {
	r, key := newRig(t, 2, Limits{}, thing("add", "send")), msg.Identity{IdempotencyKey: "k"}
	r.program["add"], r.holding["add"] = add, true
	r.program["send"] = func(t *msg.Turn) *msg.Outcome {
		o := sendTo("add", "a")(t)
		o.Sends[0].Identity = key
		return o
	}
	r.mustCall("sender", "send")
	same := msg.Request{Target: ref("a"), Handler: "add", Payload: r.turns[len(r.turns)-1].Message.Payload, Identity: key}
	call := r.request(same)
	same.Operation = msg.OperationSubmit
	r.finishHeld("add")
	want(t, call.reply(t), "")
	once := r.root("a")

	key.IdempotencyKey, r.holding["add"] = "other", true
	r.mustCall("sender", "send")
	same.Identity = key
	want(t, r.call(same), msg.CodeUnavailable)
	r.finishHeld("add")
	twice := r.root("a")
	r.restart(nil)
	want(t, r.call(same), "")
	r.mustCall("sender", "send")
	if r.wantRoot("a", twice); once != "1" || twice != "2" {
		t.Errorf("the roots after the two keys are %q and %q, want 1 and 2", once, twice)
	}
	r.sameAfterReplay()
}
