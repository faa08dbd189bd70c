package wire

import (
	"reflect"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestPreconditionArrivesWithOrWithoutTheBitOfTheLastRelease(t *testing.T) {
	guarded := []msg.Request{{Operation: msg.OperationDelete, Version: 7}, {Operation: msg.OperationSkip, Version: 7},
		{Operation: msg.OperationSurvey, Survey: &msg.Survey{Schedule: "tick", Invoked: msg.Invoked{Service: "Cart", Scope: "acme", Handler: "add", Key: "a"}}}}
	for _, operation := range []msg.Operation{msg.OperationCancel, msg.OperationTerminate, msg.OperationPause, msg.OperationResume,
		msg.OperationAccept, msg.OperationSetEdition, msg.OperationSubmit, msg.OperationAsk, msg.OperationErase} {
		guarded = append(guarded, msg.Request{Operation: operation, Holder: msg.Holder{Run: 7}})
	}

	for _, sent := range guarded {
		marked := sent
		marked.Operation |= newerBit
		for _, request := range []*msg.Request{&sent, &marked} {
			got, err := Decode(Append(nil, &Frame{Kind: KindRequest, Request: request}))
			if err != nil || !reflect.DeepEqual(*got.Request, sent) {
				t.Errorf("operation %d: got %+v and %v, want %+v", request.Operation, got, err, sent)
			}
		}
	}
}
