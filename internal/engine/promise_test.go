package engine

import (
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestReplyToAStartHasTheOpenPromisesWithoutTheJournal(t *testing.T) {
	r := newFlowRig(t, Limits{})
	r.submitFlow("w", action{Do: "promise"})

	reply := r.call(msg.Request{Operation: msg.OperationSubmit, Target: flowRef("w"), Handler: msg.HandlerRun, Payload: script(action{Do: "promise"})})

	if reply.State == nil {
		t.Fatalf("got no state, and the error %v", reply.Err)
	}
	if got := reply.State.Fields.Names(); !slices.Equal(got, []string{msg.PromisesField}) {
		t.Errorf("got the fields %q, want only the promises", got)
	}
}
