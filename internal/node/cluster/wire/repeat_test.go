package wire

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestRefusedInputKeepsItsRefusal(t *testing.T) {
	sent := msg.Request{Operation: msg.OperationSubmit, OnlyRepeat: true, Err: msg.Invalid("no such field").AsRefusal()}
	got, err := Decode(Append(nil, &Frame{Kind: KindRequest, Request: &sent}))
	if err != nil {
		t.Fatal(err)
	}
	if r := got.Request; r.Operation != sent.Operation || !r.OnlyRepeat || !r.Err.Advice.Refusal {
		t.Errorf("got %+v, want %+v", r, sent)
	}
}
