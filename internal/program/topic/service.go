package topic

import (
	"cmp"
	"encoding/json"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// This file delivers events to the handlers of services. Each is an invocation.
// See docs/design/services.md#a-record-is-open-until-its-invocation-ends.

// DirectoryMap is the map in the directory of package connect that has the address of each such subscription.
// Its names are the topic and the subscription, with a space.
const DirectoryMap = "subscriptions"

var directory = msg.Ref{Kind: `\connections`, Key: "all"}

// ToService returns a subscription of a handler.
func ToService(a invoke.Address) Subscription {
	return Subscription{Target: msg.Ref{Kind: invoke.AddressPrefix + a.Service, Key: a.Key}, Handler: a.Handler}
}

// address returns the address of a subscription of ToService, and "" for any other.
func (s *Subscription) address() string {
	service, ok := strings.CutPrefix(s.Target.Kind, invoke.AddressPrefix)
	if !ok {
		return ""
	}
	return invoke.Address{Service: service, Key: s.Target.Key, Handler: s.Handler}.String()
}

func (s *Subscription) isOfService() bool { return invoke.IsAddress(s.Target.Kind) }

// noteAddress tells the directory of a change, so that an overview need not read all topics.
func (t *turn) noteAddress(name, before, after string) {
	if before != after {
		t.tellDirectory(DirectoryMap, t.Message.Target.Key+" "+name, after)
	}
}

// tellDirectory sets an entry of a map, or removes it for an empty value.
func (t *turn) tellDirectory(of, name, value string) {
	entry := map[string]string{"map": of, "name": name, "from": value}
	t.outcome.Sends = append(t.outcome.Sends, msg.Outgoing{Target: directory, Handler: "note", Payload: msg.Payload{Body: jsonOf(entry)}})
}

// Argument returns the data of an event for a handler. One that takes JSON gets text as a string, and others get the bytes.
func (e *Event) Argument(c *invoke.Callee) []byte {
	if !c.TakesJSON || len(e.Body) == 0 || (json.Valid(e.Body) && utf8.Valid(e.Body)) {
		return e.Body
	}
	form, value := e.Unframed()
	if form == FormText {
		return jsonOf(string(value))
	}
	return value
}

func (t *turn) findCallee(s *Subscription) (invoke.Callee, *msg.Error) {
	return invoke.Find(t.program.handlers.services, s.address())
}

// deliverToService starts an invocation, or lets the subscription wait.
func (t *turn) deliverToService(name string, s *Subscription, e *Event) {
	c, err := t.findCallee(s)
	switch {
	case err == invoke.ErrNotRead:
		t.pause(name, s, t.Now.Add(PauseAfter(1)))
		return
	case err != nil:
		t.fail(name, s, &Ack{Problem: err.Message})
		return
	}

	s.Failures, s.Problem = 0, ""
	open := t.openOf(stepOf(name))
	if open.Count >= openMax {
		// The subscription waits for the end of an invocation, so its backlog stays in the topic.
		s.Ticket = fullPrefix + t.newTicket(name)
		return
	}

	e.Complete()
	in, err := t.invocationOf(&c, name, e)
	if err != nil { // only an input can become a dead letter
		input := keyless{Subscription: name, Event: e.Structured()}
		t.outcome.Sends = append(t.outcome.Sends, msg.Outgoing{Target: t.Message.Target, Handler: HandlerKeyless, Payload: msg.Payload{Body: jsonOf(input)}, Traceparent: e.Trace})
		return
	}

	t.bytes += max(len(in.Argument)-len(e.Body), 0) + deliveryBytes
	t.startInvocation(in, e)

	// Attach to the invocation. The reply tells the subscription that one of its open invocations has ended.
	end := invoke.Attach(in.ID)
	if in.Sort == invoke.SortExclusive {
		end = invoke.Through(in.Object(), invoke.ObjectAttach, in.ID)
	}
	end.Step = stepOf(name)
	t.outcome.Sends = append(t.outcome.Sends, end)
	t.setOpen(end.Step, invocations{Subscription: name, Count: open.Count + 1})
}

// invocationOf returns the input of the invocation for a complete event, or the reason for a dead letter.
func (t *turn) invocationOf(c *invoke.Callee, name string, e *Event) (*invoke.Input, *msg.Error) {
	fallback := t.Message.Target.Key
	if c.Sort == invoke.SortWorkflow {
		fallback = e.Attribute("id")
	}
	in, err := c.Input(cmp.Or(e.Attribute("subject"), fallback), e.Argument(c))
	if err != nil {
		return nil, err
	}
	in.Bounded = true
	in.Headers = e.Headers()
	in.ID = invoke.IDOf(in.Target, "", t.Message.Target.Key+" "+t.newTicket(name)+" "+strconv.FormatUint(e.Number, 10))
	return in, nil
}

// startInvocation wants no reply, so a refused start of a workflow becomes a dead letter. The headers let an erasure find that.
func (t *turn) startInvocation(in *invoke.Input, e *Event) {
	start := invoke.Start(in, in.Sort == invoke.SortWorkflow, 0)
	start.Headers, start.Traceparent = in.Headers, e.Trace
	t.outcome.Sends = append(t.outcome.Sends, start)
}

// retryInService is handleKeyless for an event that could not become an invocation. Its invocation does not count as open.
func (t *turn) retryInService(name string, s *Subscription, e *Event) {
	c, err := t.findCallee(s)
	var in *invoke.Input
	if err == nil {
		in, err = t.invocationOf(&c, name, e)
	}
	if err != nil {
		t.outcome.Err = msg.Invalid("subscription %q cannot deliver the event: %s", name, err.Message)
		t.outcome.DeadLetter = t.outcome.Err.Message
		return
	}
	e.Trace = t.Message.Traceparent
	t.startInvocation(in, e)
}
