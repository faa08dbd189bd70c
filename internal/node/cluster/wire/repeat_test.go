package wire

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestRefusedInputKeepsItsRefusalAndHasAnOperationThatOlderNodesLack(t *testing.T) {
	sent := msg.Request{Operation: msg.OperationSubmit, OnlyRepeat: true, Err: msg.Invalid("no such field").AsRefusal()}
	if operation := encodeRequest(sent).Operation &^ remoteBit; operation < msg.OperationCount {
		t.Errorf("got the operation %d, which a node of release 0.9.0 would carry out", operation)
	}

	got, err := Decode(Append(nil, &Frame{Kind: KindRequest, Request: &sent}))
	if err != nil {
		t.Fatal(err)
	}
	if r := got.Request; r.Operation != sent.Operation || !r.OnlyRepeat || !r.Err.Advice.Refusal {
		t.Errorf("got %+v, want %+v", r, sent)
	}
}
