package registry

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/queue"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// This file keeps the names of the queues that limit services. The queues have the numbers. The turn that changes a
// name also passes the request on to its queue, so both agree after any crash.

// LimitsMax bounds the limits: metrics and the overview read each of their queues.
const LimitsMax = 1000

// Held has the permits of an invocation.
type Held struct {
	Queues    []string
	OfCallers string // see msg.Workflow.Permits
}

// hasLimitedCaller reports whether a caller holds the permit of a handler of a service, and so may hold two.
func (h Held) hasLimitedCaller(service string) bool {
	return slices.ContainsFunc(strings.Split(h.OfCallers, "/"), func(name string) bool {
		of, handler, ok := msg.ParseServiceQueue(name)
		return ok && of == service && handler != ""
	})
}

// limitsOf returns the queues whose permits an invocation needs, in the order in which it takes them. A shared handler
// exists to reach open invocations, which may hold all permits of their service.
func (t *Table) limitsOf(in *invoke.Input) []string {
	if len(t.Limits) == 0 {
		return nil
	}
	names := []string{msg.ServiceQueue(in.Service, in.Handler)}
	if in.Sort != invoke.SortShared {
		names = append(names, msg.ServiceQueue(in.Service, ""))
	}
	return slices.DeleteFunc(names, func(name string) bool {
		_, found := slices.BinarySearch(t.Limits, name)
		return !found
	})
}

// MissingClaim returns the claim of the next permit that an invocation lacks, or nil. Its caller has found the handler before.
//
// The queue of a removed limit grants all its tickets, maybe before the table has arrived. The backlog of the service
// must not take those for new work, so the first of two permits counts only after a Refresh.
func (f *Follower) MissingClaim(ctx context.Context, in *invoke.Input, held Held) (*msg.LimitClaim, *msg.Error) {
	limits := f.Table().limitsOf(in)
	if len(limits) == 2 && slices.Equal(held.Queues, limits[:1]) {
		t, err := f.Refresh(ctx)
		if err != nil {
			return nil, err
		}
		limits = t.limitsOf(in)
	}

	// Callers may hold all permits of the service, so a callee runs under that of its own caller.
	borrows := len(limits) == 2 && slices.Contains(strings.Split(held.OfCallers, "/"), limits[1])
	switch missing := slices.IndexFunc(limits, func(name string) bool { return !slices.Contains(held.Queues, name) }); {
	case missing < 0, missing == 1 && borrows:
		// Nothing is missing, or only the service's permit, which the invocation borrows.
		return nil, nil
	case borrows:
		return in.Claim(limits[0], msg.ClaimCallee), nil
	case limits[0] == msg.ServiceQueue(in.Service, "") && held.hasLimitedCaller(in.Service):
		claim := in.Claim(limits[0], msg.ClaimCallee)
		claim.Bounded = true // other invocations of the caller's handler may fill the backlog
		return claim, nil
	case len(limits) == 1:
		return in.Claim(limits[0], msg.ClaimOnly), nil
	case missing == 0:
		return in.Claim(limits[0], msg.ClaimFirst), nil
	}
	return in.Claim(limits[1], msg.ClaimSecond), nil
}

// serveLimits runs invoke.RegistryLimit or invoke.RegistryLimits.
func (t *Table) serveLimits(turn *msg.Turn, o *msg.Outcome) error {
	if turn.Message.Handler == invoke.RegistryLimits {
		o.Output = payloadOf(t.Limits)
		return nil
	}
	var c queue.Change
	if err := json.Unmarshal(turn.Message.Payload.Body, &c); err != nil {
		return err
	}

	next := *t
	tail := msg.Outgoing{Target: queue.Ref(c.Queue), Handler: queue.HandlerLimit, Payload: c.Set.Payload()}
	switch at, found := slices.BinarySearch(t.Limits, c.Queue); {
	case c.Set == nil && !found:
		o.Err = msg.NotFound("there is no limit %.300q: holdfast queues lists them", c.Queue)
	case c.Set == nil:
		next.Limits = slices.Delete(slices.Clone(t.Limits), at, at+1)
		tail.Handler = queue.HandlerLift
	case !found:
		next.Limits = slices.Insert(slices.Clone(t.Limits), at, c.Queue)
		o.Err = t.checkNewLimit(&c)
	}
	if o.Err != nil {
		return nil //nolint:nilerr // the outcome has the refusal
	}

	o.Tail, o.Exempt = &tail, true
	if len(next.Limits) != len(t.Limits) {
		o.Root = new(payloadOf(&next))
	}
	return nil
}

// checkNewLimit returns each error that the queue could return, which would come too late.
func (t *Table) checkNewLimit(c *queue.Change) *msg.Error {
	service, handler, _ := msg.ParseServiceQueue(c.Queue)
	switch d, h := t.Find("", service, handler); {
	case d == nil, h == nil && handler != "":
		return t.Missing("", service, handler)
	case len(t.Limits) >= LimitsMax:
		return msg.Errorf(msg.CodeResourceExhausted, "services have %d limits already: remove one", LimitsMax)
	}
	limits, err := queue.Limits{}.With(c.Set.Limits)
	if err == nil {
		err = limits.Check(c.Set.Key != nil || c.Set.Default)
	}
	if err != nil {
		return msg.Invalid("queue %s: %v", c.Queue, err)
	}
	return nil
}
