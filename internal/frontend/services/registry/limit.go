package registry

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/queue"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// This file keeps the names of the queues that limit services. The queues have the numbers. The turn that changes a
// name also passes the request on to its queue, so both agree after any crash.

// LimitsMax bounds the limits: metrics and the overview read each of their queues.
const LimitsMax = 1000

// ClaimOf returns the claim of an invocation, or nil if it has no limit. A handler's limit replaces that of its service.
func (t *Table) ClaimOf(in *invoke.Input) *msg.Claim {
	if len(t.Limits) == 0 {
		return nil
	}
	for _, name := range [...]string{msg.ServiceQueue(in.Service, in.Handler), msg.ServiceQueue(in.Service, "")} {
		if _, found := slices.BinarySearch(t.Limits, name); found {
			return &msg.Claim{Queue: name, Key: in.Tenant()}
		}
	}
	return nil
}

// MissingClaim returns the claim of a limit whose permit an invocation lacks, or nil. The invocation has a permit of
// the queue held, which may be empty. Its caller has found the handler before.
//
// The queue of a removed limit grants all its tickets, maybe before the table has arrived. So a permit that replaces
// the one of a limited service counts only after a Refresh.
func (f *Follower) MissingClaim(ctx context.Context, in *invoke.Input, held string) (_ *msg.Claim, err *msg.Error) {
	t := f.Table()
	if held != "" && t.hasOtherLimit(in.Service, held) {
		if t, err = f.Refresh(ctx); err != nil {
			return nil, err
		}
	}
	if claim := t.ClaimOf(in); claim != nil && claim.Queue != held {
		return claim, nil
	}
	return nil, nil
}

// hasOtherLimit reports whether a whole service has a limit, whose queue is not the held one.
func (t *Table) hasOtherLimit(service, held string) bool {
	name := msg.ServiceQueue(service, "")
	_, found := slices.BinarySearch(t.Limits, name)
	return found && name != held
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
		o.Err = t.checkNewLimit(&c, turn.Facts)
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
func (t *Table) checkNewLimit(c *queue.Change, facts bool) *msg.Error {
	service, handler, _ := msg.ParseServiceQueue(c.Queue)
	switch d, h := t.Find("", service, handler); {
	case d == nil, h == nil && handler != "":
		return t.Missing("", service, handler)
	case !facts:
		return msg.Errorf(msg.CodeConflict, "a limit needs format %d of the data: upgrade all nodes first", msg.ReaderFacts)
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
