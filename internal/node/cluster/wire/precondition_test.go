package wire

import (
	"reflect"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestPreconditionTravelsWithAnOperationThatOlderNodesRefuse(t *testing.T) {
	guarded := []msg.Request{{Operation: msg.OperationDelete, Version: 7}, {Operation: msg.OperationSkip, Version: 7},
		{Operation: msg.OperationSurvey, Survey: &msg.Survey{Schedule: "tick", Invoked: msg.Invoked{Service: "Cart", Scope: "acme", Handler: "add", Key: "a"}}}}
	for _, operation := range []msg.Operation{msg.OperationCancel, msg.OperationTerminate, msg.OperationPause, msg.OperationResume,
		msg.OperationAccept, msg.OperationSetEdition, msg.OperationSubmit, msg.OperationAsk, msg.OperationErase} {
		guarded = append(guarded, msg.Request{Operation: operation, Holder: msg.Holder{Run: 7}})
	}

	for _, sent := range guarded {
		name := sent.Operation.Name()
		if !hasFactsWithoutField(&sent) || encodeRequest(sent).Operation < msg.OperationCount {
			t.Errorf("a node of release 0.9.0 would %s without the precondition", name)
		}
		if plain := encodeRequest(msg.Request{Operation: sent.Operation}); plain.Operation != sent.Operation {
			t.Errorf("a node of release 0.9.0 would refuse to %s without a precondition", name)
		}

		got, err := Decode(Append(nil, &Frame{Kind: KindRequest, Request: &sent}))
		if err != nil || !reflect.DeepEqual(*got.Request, sent) {
			t.Errorf("%s: got %+v and %v, want %+v", name, got, err, sent)
		}
	}
}
