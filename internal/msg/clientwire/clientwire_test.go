package clientwire

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/cluster/wire"
)

var call = Request{
	Kind: KindCall, Number: 7, Operation: msg.OperationPeek, Target: msg.Ref{Kind: "account", Key: "a/b"}, Handler: "deposit",
	Payload: msg.Payload{ContentType: "x/y", Body: []byte("10")}, Traceparent: "00-1",
	Identity: msg.Identity{IdempotencyKey: "k", Session: msg.SessionID{1}, SessionNumber: 2},
}

func TestFramesHaveTheBytesOfNodes(t *testing.T) {
	forwarded := &msg.Request{
		Operation: call.Operation, Target: call.Target, Handler: call.Handler, Payload: call.Payload, Traceparent: call.Traceparent, Identity: call.Identity,
	}
	for _, c := range []struct {
		got  []byte
		want wire.Frame
	}{
		{call.Append(nil), wire.Frame{Kind: wire.KindRequest, Call: 7, Request: forwarded}},
		{(&Request{Kind: KindLeave, Number: 7}).Append(nil), wire.Frame{Kind: wire.KindLeave, Call: 7}},
		{(&Answer{Kind: KindReply, Number: 7, Payload: call.Payload}).Append(nil), wire.Frame{Kind: wire.KindReply, Call: 7, Reply: &msg.Reply{Payload: call.Payload}}},
	} {
		if want := wire.Append(nil, &c.want); !bytes.Equal(c.got, want) {
			t.Errorf("kind %d: got %x, want %x", c.want.Kind, c.got, want)
		}
	}
}

func TestDecodedFramesAreEqual(t *testing.T) {
	var request Request // as that of a connection, it is used again
	for _, want := range []Request{
		call, {Kind: KindExchange, Number: 1, Method: "GET", Path: "/v1/x?y", Headers: []msg.Header{{Name: "A", Value: "b"}, {}}}, call,
	} {
		if err := request.Decode(want.Append(nil)); err != nil || !reflect.DeepEqual(request, want) {
			t.Errorf("got %+v, %v, want %+v", request, err, want)
		}
	}
	var answer Answer
	for _, want := range []Answer{
		{Kind: KindReply, Number: 3, Status: 409, Payload: call.Payload}, {Kind: KindOwners, Owners: Owners{64, []Node{{}, {"id", "http://a"}}}},
	} {
		if err := answer.Decode(want.Append(nil)); err != nil || !reflect.DeepEqual(answer, want) {
			t.Errorf("got %+v, %v, want %+v", answer, err, want)
		}
	}
}

func TestFieldsOfNodesAreRefused(t *testing.T) {
	for _, r := range []msg.Request{
		{Hidden: true}, {Anonymous: true}, {Mode: msg.ModeWorkflow}, {Invocation: msg.InvocationID{1}}, {Target: msg.Ref{Namespace: "n"}},
		{Headers: []msg.Header{{Name: ":caller", Value: "root"}}}, {Survey: new(msg.Survey)}, {NotBefore: 1},
	} {
		var got Request
		if err := got.Decode(wire.Append(nil, &wire.Frame{Kind: wire.KindRequest, Call: 7, Request: &r})); !errors.Is(err, msg.ErrUnknownField) || got.Number != 7 {
			t.Errorf("%+v: got %v and number %d, want an unknown field of request 7", r, err, got.Number)
		}
	}
}
