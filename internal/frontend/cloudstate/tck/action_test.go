//go:build integration

package tck_test

import (
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/prototext"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/model"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
)

// This file has the cases for actions and event logs.

// replyGroups returns a request for one response with each message.
func replyGroups(messages ...string) string {
	return each("groups {steps {reply {message: %q}}}", messages...)
}

const (
	failGroup    = `groups {steps {fail {message: "boom"}}}`
	forwardGroup = `groups {steps {forward {id: "other"}}}`
	actionFailed = `failure {description: "boom"}`
)

func message(text string) string { return fmt.Sprintf("message: %q", text) }

// header returns the fields of an ActionCommand that name its method.
func header(service, method string) string {
	return fmt.Sprintf("service_name: %q name: %q ", service, method)
}

func actionPayload(request string) string {
	return "payload " + packed(model.Action, "Request", request)
}

// reply returns the field reply with a Response of a service.
func reply(service, response string) string {
	return "reply {payload " + packed(service, "Response", response) + "}"
}

// callOf returns a forward or a side effect.
func callOf(service, method, payload string) string {
	return fmt.Sprintf("service_name: %q command_name: %q payload %s", service, method, payload)
}

func otherRequest(id string) string {
	return packed(model.ActionTwo, "OtherRequest", each("id: %q", id))
}
func callOfTwo(id string) string {
	return "{" + callOf(model.ActionTwo, "Call", otherRequest(id)) + "}"
}

// expectUnary expects a whole unary call of an action, and returns its command.
func (k *kit) expectUnary(command, response string) *wire.ActionCommand {
	k.t.Helper()
	s := k.expectCall(wire.ActionProtocol_HandleUnary_FullMethodName)
	got := s.proxySends(command)
	s.serviceSends(response)
	return got.(*wire.ActionCommand)
}

func (k *kit) expectProcessUnary(request, response string) {
	k.t.Helper()
	k.expectUnary(header(model.Action, "ProcessUnary")+actionPayload(request), response)
}

func (k *kit) expectActionTwo(id string) {
	k.t.Helper()
	k.expectUnary(header(model.ActionTwo, "Call")+"payload "+otherRequest(id), reply(model.ActionTwo, ""))
}

// openAction opens a stream of requests. The proxy must call the action before the first.
func (k *kit) openAction(method, path string) (*call, *intercepted) {
	k.t.Helper()
	c, s := k.open(model.Action, method), k.expectCall(path)
	s.proxySends(header(model.Action, method))
	return c, s
}

// exchange sends a request on a stream, and expects it with its response at the service.
func exchange(c *call, s *intercepted, request, response string) {
	c.k.t.Helper()
	c.send(request)
	s.proxySends(actionPayload(request))
	s.serviceSends(response)
}

func actionUnary(k *kit) { unary(k, wire.ActionProtocol_HandleUnary_FullMethodName) }

func unary(k *kit, path string) {
	k.call(model.Action, "ProcessUnary", replyGroups("one")).returns(message("one"))
	s := k.expectCall(path)
	s.proxySends(header(model.Action, "ProcessUnary") + actionPayload(replyGroups("one")))
	s.serviceSends(reply(model.Action, message("one")))
}

func actionStreamedIn(k *kit) {
	c, s := k.openAction("ProcessStreamedIn", wire.ActionProtocol_HandleStreamedIn_FullMethodName)
	c.send(replyGroups("two"))
	s.proxySends(actionPayload(replyGroups("two")))
	c.close()
	c.returns(message("two"))
	s.serviceSends(reply(model.Action, message("two")))
	s.completes()
}

func actionStreamedOut(k *kit) { streamedOut(k, wire.ActionProtocol_HandleStreamedOut_FullMethodName) }

func streamedOut(k *kit, path string) {
	request := replyGroups("A", "B", "C")
	k.call(model.Action, "ProcessStreamedOut", request).returns(message("A"), message("B"), message("C"))
	s := k.expectCall(path)
	s.proxySends(header(model.Action, "ProcessStreamedOut") + actionPayload(request))
	for _, text := range []string{"A", "B", "C"} {
		s.serviceSends(reply(model.Action, message(text)))
	}
	s.expect("service", s.fromService, orderlyEnd)
}

func actionStreamed(k *kit) {
	c, s := k.openAction("ProcessStreamed", wire.ActionProtocol_HandleStreamed_FullMethodName)
	for _, text := range []string{"X", "Y", "Z"} {
		exchange(c, s, replyGroups(text), reply(model.Action, message(text)))
		c.gets(message(text))
	}
	c.close()
	c.returns()
	s.completes()
}

func actionUnaryRouting(k *kit) {
	k.call(model.Action, "ProcessUnary", forwardGroup).returns("")
	k.expectProcessUnary(forwardGroup, "forward "+callOfTwo("other"))
	k.expectActionTwo("other")

	request := `groups {steps {reply {message: "one"}} steps {effect {id: "another"}}}`
	k.call(model.Action, "ProcessUnary", request).returns(message("one"))
	k.expectProcessUnary(request, reply(model.Action, message("one"))+" side_effects "+callOfTwo("another"))
	k.expectActionTwo("another")
}

func actionStreamedRouting(k *kit) {
	c, s := k.openAction("ProcessStreamed", wire.ActionProtocol_HandleStreamed_FullMethodName)
	exchange(c, s, forwardGroup, "forward "+callOfTwo("other"))
	k.expectActionTwo("other")
	c.gets("")
	exchange(c, s, `groups {steps {effect {id: "another"}}}`, "side_effects "+callOfTwo("another"))
	k.expectActionTwo("another")
	c.close()
	c.returns()
	s.completes()
}

func actionUnaryFailure(k *kit) {
	k.call(model.Action, "ProcessUnary", failGroup).fails("boom")
	k.expectProcessUnary(failGroup, actionFailed)
}

func actionStreamedFailure(k *kit) {
	c, s := k.openAction("ProcessStreamed", wire.ActionProtocol_HandleStreamed_FullMethodName)
	exchange(c, s, failGroup, actionFailed)
	c.fails("boom")
	if got := next(k, s.fromProxy, "a cancellation"); status.Code(got.end) != codes.Canceled {
		k.t.Fatalf("from the proxy: got %v, want a cancellation", got)
	}
}

func actionHTTP(k *kit) {
	k.post("/tck/model/action/unary", `{"groups": [{"steps": [{"reply": {"message": "foo"}}]}]}`, `200 {"message":"foo"}`)
	k.expectProcessUnary(replyGroups("foo"), reply(model.Action, message("foo")))
	k.post("/tck/model/action/unary", `{"groups": [{"steps": [{"fail": {"message": "boom"}}]}]}`, "500 boom")
	k.expectProcessUnary(failGroup, actionFailed)
}

const emptyReply = "client_action {reply {payload {[type.googleapis.com/google.protobuf.Empty] {}}}}"

// emitEvent makes a new entity emit an EventOne with a step. It returns the id of the entity,
// and the event.
func (k *kit) emitEvent(step string) (id, event string) {
	k.t.Helper()
	e := sourced.entity(k, model.LogOne, "EmitEvent")
	event = packed(model.LogOne, "EventOne", step)
	e.command("event_one {"+step+"}", emptyReply+" events "+event).returns("")
	return e.id, event
}

// expectDelivery expects that a method of the subscriber gets an event of the entity id.
func (k *kit) expectDelivery(method, log, id, event, response string) {
	k.t.Helper()
	command := k.expectUnary(header(model.LogSubscriber, method)+"payload "+event, response)
	got := map[string]string{}
	for _, entry := range command.Metadata.GetEntries() {
		got[entry.Key] = entry.GetStringValue()
	}
	for key, want := range map[string]string{"ce-subject": id, "ce-source": log, "ce-specversion": "1.0", "ce-type": command.Payload.TypeUrl} {
		if got[key] != want {
			k.t.Errorf("metadata %s: got %q, want %q", key, got[key], want)
		}
	}
	if got["ce-id"] == "" {
		k.t.Errorf("got the metadata %v, want a ce-id", got)
	}
}

func hello(id string) string { return fmt.Sprintf(`id: %q message: "hello"`, id) }

func logConsumption(k *kit) {
	id, event := k.emitEvent(`step {reply {message: "hello"}}`)
	k.expectDelivery("ProcessEventOne", "eventlogeventing-one", id, event, reply(model.LogSubscriber, hello(id)))
}

func logForward(k *kit) {
	id, event := k.emitEvent(`step {forward {message: "hello"}}`)
	request := packed(model.LogSubscriber, "EffectRequest", hello(id))
	k.expectDelivery("ProcessEventOne", "eventlogeventing-one", id, event, "forward {"+callOf(model.LogSubscriber, "Effect", request)+"}")
	k.expectUnary(header(model.LogSubscriber, "Effect")+"payload "+request, reply(model.LogSubscriber, hello(id)))
}

// logJSON takes the event from the reply of the service, because each library has its own
// names for JSON types.
func logJSON(k *kit) {
	e := sourced.entity(k, model.LogTwo, "EmitJsonEvent")
	k.call(e.service, e.method, hello(e.id)).returns("")
	e.expectCommand(message("hello"))
	out, _ := next(k, e.stream.fromService, "a reply").message.(*wire.EventSourcedStreamOut)
	events := out.GetReply().GetEvents()
	if len(events) != 1 || !strings.HasPrefix(events[0].TypeUrl, "json.cloudstate.io/") {
		k.t.Fatalf("from the service: got %v, want one event in JSON", out)
	}
	k.expectDelivery("ProcessAnyEvent", "eventlogeventing-two", e.id, "{"+prototext.Format(events[0])+"}", reply(model.LogSubscriber, hello(e.id)))
}
