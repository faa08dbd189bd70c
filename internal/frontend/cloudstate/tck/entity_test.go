//go:build integration

package tck_test

import (
	"fmt"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/model"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
)

// This file has the cases for entities.

// kind has the differences between the three kinds of entities, for the cases that they
// share.
type kind struct {
	protocol               string // the path of its stream
	model, two, configured string // its services
	prefix                 string // of ids
	route                  string // of the model over HTTP
	init                   string // further fields in the init of a new entity

	change, changeJSON   string // an action that changes a new entity
	stored               string // the fields of the reply that store the change
	state, stateJSON     string // the response after the change
	initial, initialJSON string // the response before it
	twoJSON              string // the response of the second service
}

var (
	value = &kind{
		protocol: wire.ValueEntity_Handle_FullMethodName,
		model:    model.Value, two: model.ValueTwo, configured: model.ValueConfigured,
		prefix: "value", route: "/tck/model/entity/", init: "state {}",
		change: update("A"), changeJSON: `{"update": {"value": "A"}}`, stored: updated("A"),
		state: message("A"), stateJSON: `{"message":"A"}`, initialJSON: `{"message":""}`, twoJSON: `{"message":""}`,
	}
	sourced = &kind{
		protocol: wire.EventSourced_Handle_FullMethodName,
		model:    model.Sourced, two: model.SourcedTwo, configured: model.SourcedConfigured,
		prefix: "sourced", route: "/tck/model/eventsourced/",
		change: emit("A"), changeJSON: `{"emit": {"value": "A"}}`, stored: emitted("A"),
		state: message("A"), stateJSON: `{"message":"A"}`, initialJSON: `{"message":""}`, twoJSON: `{"message":""}`,
	}
	crdt = &kind{
		protocol: wire.Crdt_Handle_FullMethodName,
		model:    model.CRDT, two: model.CRDTTwo, configured: model.CRDTConfigured,
		prefix: "PNCounter", route: "/tck/model/crdt/",
		change: add(42), changeJSON: `{"update": {"pncounter": {"change": 42}}}`, stored: added(42),
		state: count(42), stateJSON: `{"state":{"pncounter":{"value":"42"}}}`,
		initial: count(0), initialJSON: `{"state":{"pncounter":{"value":"0"}}}`, twoJSON: `{}`,
	}
)

// Actions in requests, and their fields in the replies of the service.
const (
	failAction   = ` actions {fail {message: "boom"}} `
	failJSON     = `{"fail": {"message": "boom"}}`
	deleteAction = " actions {delete {}} "
	deleted      = " state_action {delete {}} "
)

var persisted = packed(model.Sourced, "Persisted", "value: %q")

func emit(texts ...string) string    { return each("actions {emit {value: %q}}", texts...) }
func emitted(texts ...string) string { return each("events "+persisted, texts...) }
func snapshot(text string) string    { return each("snapshot "+persisted, text) }
func update(texts ...string) string  { return each("actions {update {value: %q}}", texts...) }
func add(changes ...int) string      { return each("actions {update {pncounter {change: %d}}}", changes...) }
func added(change int) string        { return each("state_action {update {pncounter {change: %d}}}", change) }
func count(n int) string             { return each("state {pncounter {value: %d}}", n) }

func updated(text string) string {
	return each("state_action {update {value "+packed(model.Value, "Persisted", "value: %q")+"}}", text)
}

// entity follows the stream of one entity.
type entity struct {
	k                   *kit
	kind                *kind
	service, method, id string
	stream              *intercepted // nil before the first command
	commands            int          // on the stream
}

func (n *kind) entity(k *kit, service, method string) *entity {
	return &entity{k: k, kind: n, service: service, method: method, id: newID(n.prefix)}
}

func (e *entity) request(fields string) string { return fmt.Sprintf("id: %q %s", e.id, fields) }

// expectInit expects a new stream.
func (e *entity) expectInit() {
	e.k.t.Helper()
	e.stream, e.commands = e.k.expectCall(e.kind.protocol), 0
	e.stream.proxySends(fmt.Sprintf("init {service_name: %q entity_id: %q %s}", e.service, e.id, e.kind.init))
}

// expectCommand expects the next command, with the fields of its request.
func (e *entity) expectCommand(request string) {
	e.k.t.Helper()
	if e.stream == nil {
		e.expectInit()
	}
	e.commands++
	method := methodOf("/" + e.service + "/" + e.method)
	e.stream.proxySends(fmt.Sprintf("command {entity_id: %q id: %d name: %q streamed: %t payload %s}",
		e.id, e.commands, e.method, method.IsStreamingServer(), packed(e.service, string(method.Input().Name()), e.request(request))))
}

// expect expects the next command, and the fields of its reply.
func (e *entity) expect(request, reply string) {
	e.k.t.Helper()
	e.expectCommand(request)
	e.stream.serviceSends(fmt.Sprintf("reply {command_id: %d %s}", e.commands, reply))
}

// command calls the entity, and expects the command and its reply at the service.
func (e *entity) command(request, reply string) *call {
	e.k.t.Helper()
	c := e.k.call(e.service, e.method, e.request(request))
	e.expect(request, reply)
	return c
}

// succeeds follows a successful command from the client to the service and back.
func (e *entity) succeeds(request, response, stored string) {
	e.k.t.Helper()
	e.command(request, e.replies(response)+stored).returns(response)
}

func (e *entity) replies(response string) string {
	return "client_action {" + reply(e.service, response) + "}"
}

// failure returns the reply that fails the next command.
func (e *entity) failure(restart bool) string {
	return fmt.Sprintf(`client_action {failure {command_id: %d description: "boom" restart: %t}}`, e.commands+1, restart)
}

// deleteIfCRDT deletes a CRDT, which must end its stream.
func (e *entity) deleteIfCRDT(response string) {
	e.k.t.Helper()
	if e.kind == crdt {
		e.succeeds(deleteAction, response, deleted)
		e.stream.completes()
	}
}

func (n *kind) routing(k *kit) {
	e, two := n.entity(k, n.model, "Process"), n.entity(k, n.two, "Call")
	target := callOf(n.two, "Call", packed(n.two, "Request", two.request("")))
	e.command(n.change+each("actions {forward {id: %q}}", two.id), "client_action {forward {"+target+"}}"+n.stored).returns("")
	two.expect("", two.replies(""))
	e.succeeds(each("actions {effect {id: %q}}", two.id), n.state, " side_effects {"+target+"}")
	two.expect("", two.replies(""))

	e.succeeds(each("actions {effect {id: %q synchronous: true}}", two.id), n.state, " side_effects {"+target+" synchronous: true}")
	if len(two.stream.fromService) == 0 {
		k.t.Error("got the answer before the end of a synchronous side effect, want it after")
	}
	two.expect("", two.replies(""))
	e.deleteIfCRDT(n.state)
	two.deleteIfCRDT("")
}

func (n *kind) failure(k *kit) { n.afterFailure(k).deleteIfCRDT(n.state) }

// afterFailure returns an entity with one change, whose stream has survived a failure.
func (n *kind) afterFailure(k *kit) *entity {
	e := n.entity(k, n.model, "Process")
	e.succeeds(n.change, n.state, n.stored)
	e.command(failAction, e.failure(false)).fails("boom")
	e.succeeds("", n.state, "")
	return e
}

func (n *kind) http(k *kit) { n.afterHTTP(k).deleteIfCRDT(n.state) }

// afterHTTP returns an entity with one change, which was made over HTTP.
func (n *kind) afterHTTP(k *kit) *entity {
	e, two := n.entity(k, n.model, "Process"), n.entity(k, n.two, "Call")
	k.post(n.route+e.id, `{}`, "200 "+n.initialJSON)
	e.expect("", e.replies(n.initial))
	k.post(n.route+e.id, `{"actions": [`+n.changeJSON+`]}`, "200 "+n.stateJSON)
	e.expect(n.change, e.replies(n.state)+n.stored)
	k.post("/"+n.two+"/Call", `{"id": "`+two.id+`"}`, "200 "+n.twoJSON)
	two.expect("", two.replies(""))
	k.post(n.route+e.id, `{"actions": [`+failJSON+`]}`, "500 boom")
	e.expect(failAction, e.failure(false))
	return e
}

func (n *kind) passivation(k *kit) {
	e := n.entity(k, n.configured, "Call")
	e.succeeds("", "", "")
	e.stream.completes()
}

func valueChanges(k *kit) {
	e := value.entity(k, model.Value, "Process")
	e.succeeds("", "", "")
	e.succeeds(update("A"), message("A"), updated("A"))
	e.succeeds("", message("A"), "")
	e.succeeds(update("B", "C"), message("C"), updated("C"))
	e.succeeds(deleteAction, "", deleted)
	e.succeeds("", "", "")
	e.succeeds(update("D"), message("D"), updated("D"))
	e.succeeds("", message("D"), "")
}

func sourcedChanges(k *kit) {
	e := sourced.entity(k, model.Sourced, "Process")
	e.succeeds("", "", "")
	e.succeeds(emit("A"), message("A"), emitted("A"))
	e.succeeds(emit("B", "C", "D", "E"), message("ABCDE"), emitted("B", "C", "D", "E")+snapshot("ABCDE"))
	e.succeeds(emit("F", "G", "H"), message("ABCDEFGH"), emitted("F", "G", "H"))
	e.succeeds(emit("I", "J", "K"), message("ABCDEFGHIJK"), emitted("I", "J", "K")+snapshot("ABCDEFGHIJK"))
	e.succeeds("", message("ABCDEFGHIJK"), "")
}

// expectRestart expects a new stream with the stored events, although no command waits.
func (e *entity) expectRestart(events ...string) {
	e.k.t.Helper()
	e.stream.completes()
	e.expectInit()
	for i, event := range events {
		e.stream.proxySends(fmt.Sprintf("event {sequence: %d payload "+persisted+"}", i+1, event))
	}
}

func sourcedFailures(k *kit) {
	e := sourced.afterFailure(k)
	e.succeeds(emit("B", "C"), message("ABC"), emitted("B", "C"))
	e.command(emit("X")+failAction, e.failure(true)).fails("boom")
	e.expectRestart("A", "B", "C")
	e.succeeds(emit("D"), message("ABCD"), emitted("D"))
}

func sourcedHTTP(k *kit) {
	e := sourced.afterHTTP(k)
	k.post(sourced.route+e.id, `{"actions": [{"emit": {"value": "X"}}, `+failJSON+`]}`, "500 boom")
	e.expect(emit("X")+failAction, e.failure(true))
	e.expectRestart("A")
	k.post(sourced.route+e.id, `{}`, `200 {"message":"A"}`)
	e.expect("", e.replies(message("A")))
}

func crdtChanges(k *kit) {
	e := crdt.entity(k, model.CRDT, "Process")
	e.succeeds("", count(0), "")
	e.succeeds(add(1), count(1), added(1))
	e.succeeds(add(-2, 3, -4), count(-2), added(-3))
	e.succeeds("", count(-2), "")
	e.deleteIfCRDT(count(-2))
}

// crdtStreams tracks a connection with a Vote: one client votes while it is connected, and
// another one watches.
func crdtStreams(k *kit) {
	const absent, present = "state {vote {total_voters: 1}}", "state {vote {self_vote: true votes_for: 1 total_voters: 1}}"
	e := crdt.entity(k, model.CRDT, "ProcessStreamed")
	e.id = newID("Vote")
	watcher := e.command("", e.replies(absent)+" streamed: true")
	watcher.gets(absent)

	voter := e.command("initial_update {vote {self_vote: true}} cancel_update {vote {}} empty: true",
		"state_action {update {vote {self_vote: true}}} streamed: true")
	e.stream.serviceSends("streamed_message {command_id: 1 " + e.replies(present) + "}")
	watcher.gets(present)

	voter.cancel()
	e.stream.proxySends(each("stream_cancelled {entity_id: %q id: 2}", e.id))
	e.stream.serviceSends("stream_cancelled_response {command_id: 2 state_action {update {vote {}}}}")
	e.stream.serviceSends("streamed_message {command_id: 1 " + e.replies(absent) + "}")
	watcher.gets(absent)

	watcher.cancel()
	e.stream.proxySends(each("stream_cancelled {entity_id: %q id: 1}", e.id))
	e.stream.serviceSends("stream_cancelled_response {command_id: 1}")
	e.method = "Process"
	e.deleteIfCRDT(absent)
}
