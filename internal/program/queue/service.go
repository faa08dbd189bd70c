package queue

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// This file serves the queues that limit services (docs/design/service-limits.md#limits-are-queues). No code declares them: the
// registry of the services has their names, and passes each change on. All their limits are overrides.

// The handlers of a queue for the registry. Their input is a Request, their output an answer.Queue.
const (
	HandlerLimit = "limit" // HandlerSet, which also makes the queue
	HandlerLift  = "lift"  // grants all tickets, also later ones
)

// serviceLimit is the state of a queue that limits a service.
type serviceLimit uint8

const (
	limitApplies serviceLimit = iota + 1
	limitLifted               // a node may not know yet, so the queue stays
)

// watchEvery is the longest time without a turn while invocations wait. A new owner knows the queues of the code, but
// begins to search this one for deadlocks only after a turn.
const watchEvery = msg.Time(time.Minute)

// Change is the input of invoke.RegistryLimit.
type Change struct {
	Queue string
	Set   *Request `json:",omitempty"` // nil removes the limit
}

// Payload returns the change as the input of the handler.
func (c *Change) Payload() msg.Payload {
	body, _ := json.Marshal(c) // texts and numbers have a JSON form
	return msg.Payload{Body: body}
}

// Names returns the names of the queues that the code declares, and of those that limit services, in order.
// With an error it returns the former.
func Names(ctx context.Context, door Door, d program.Description) ([]string, *msg.Error) {
	names := Declared(d)
	if !HasServices(d) {
		return names, nil
	}
	reply := door.Do(ctx, &msg.Request{Operation: msg.OperationPeek, Hidden: true, Target: invoke.Registry(), Handler: invoke.RegistryLimits})
	if reply.Err != nil {
		return names, reply.Err
	}
	var limits []string
	if err := json.Unmarshal(reply.Payload.Body, &limits); err != nil {
		return names, msg.Errorf(msg.CodeUnavailable, "decode the limits of services: %v; deploy one version to all nodes", err)
	}
	return slices.Sorted(slices.Values(append(names, limits...))), nil
}

// HasServices reports whether a program runs services.
func HasServices(d program.Description) bool {
	return slices.ContainsFunc(d.Kinds, func(k msg.Kind) bool { return k.Name == invoke.RegistryKind })
}

// forRegistry returns a handler that changes the settings before it serves the request.
func forRegistry(change func(*settings), handle func(*turn, *Request) (any, *msg.Error)) handler {
	serve := forOperators(msg.ModeUpdate, handle).run
	return handler{msg.ModeUpdate, func(t *turn) error {
		before := t.settings.Service
		t.configure(change)
		if t.settings.Service != before {
			t.root.Sweep = prefixOf("") // the overrides of keys count only while the limit applies
		}
		t.declared = true
		return serve(t)
	}}
}

func (s *settings) apply() { s.Service, s.Undeclared = limitApplies, false }

func (s *settings) lift() { *s = settings{Service: limitLifted} }

func (t *turn) handleLift(r *Request) (any, *msg.Error) {
	t.declared = false
	t.settle()
	return t.handleStatus(r)
}

// overridden returns the names of the limits in an override that replace those of the code, or of all keys.
func (t *turn) overridden(o *override) []string {
	s := &t.settings
	if s.Service == limitLifted || (s.Service == limitApplies && (o == &s.TotalOverride || o == &s.PerKeyOverride)) {
		return nil
	}
	return o.names()
}
