package redact

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/queue"
)

// limits applies the limits of a caller that the path of a request cannot decide.
type limits struct{ *access.Caller }

func (l limits) sees(ref msg.Ref) bool { return l.Sees(ref.Kind, ref.Key) }

// doWithin is Do for a caller with limits. A hidden kind has the subject of its feature, which the guard has checked.
func (d *Door) doWithin(ctx context.Context, caller *access.Caller, r *msg.Request) msg.Reply {
	l := limits{caller}
	asked := *r
	hidden := r.Hidden || (&msg.Kind{Name: r.Target.Kind}).Hidden()
	outside := !hidden && r.Target.Key != "" && !l.sees(r.Target)
	if outside && slices.Contains(instanceReads, r.Operation) {
		return msg.Reply{Err: access.Deny(ctx, "the request reads an instance outside the limits of %s", caller.Name)}
	}
	if r.Operation == msg.OperationRaise && caller.Prefix != "" {
		if err := d.checkEvent(ctx, caller, r); err != nil {
			return msg.Reply{Err: err}
		}
	}

	reply := d.inner.Do(ctx, r)
	if !hidden {
		l.limitRun(&asked, &reply)
	}
	if asked.Target.Kind == msg.QueueKind && asked.Handler == queue.HandlerPermits && reply.Err == nil {
		reply.Payload.Body = l.limitPermits(reply.Payload.Body)
	}
	l.limitHolders(&reply)
	if outside {
		d.limitOutside(reply.Pending, asked.Target)
	}
	return reply
}

// instanceReads are the operations whose reply describes their target. OperationPending describes the caller's own step there.
var instanceReads = []msg.Operation{msg.OperationDescribe, msg.OperationHistory, msg.OperationWatch, msg.OperationInspect, msg.OperationDetails}

// checkEvent returns an error unless all entities of an event have the caller's prefix.
func (d *Door) checkEvent(ctx context.Context, caller *access.Caller, r *msg.Request) *msg.Error {
	refs := r.Refs
	for _, event := range d.Describe().Events {
		if event.Name == r.Handler && event.Touches != nil && len(refs) == 0 {
			var err *msg.Error
			if refs, err = event.Touches(r.Payload); err != nil {
				return err
			}
		}
	}
	if len(refs) == 0 || slices.ContainsFunc(refs, func(ref msg.Ref) bool { return !caller.Covers(ref.Key) }) {
		return access.Deny(ctx, "event %.100q: %v", r.Handler, caller.PrefixError())
	}
	return nil
}

// limitRun removes the parts of a reply about a run that need more than the caller's limits on its workflow.
func (l limits) limitRun(r *msg.Request, reply *msg.Reply) {
	starts := r.Operation == msg.OperationSubmit && r.Mode == msg.ModeWorkflow
	if starts && !r.Remote && reply.Err != nil && reply.Err.Code == msg.CodeConflict && !l.HasWhole(r.Target.Kind) { // the text quotes the run's input, except for another application
		reply.Err = msg.ConcealedStartConflict(r.Target)
	}
	if (r.Remote || r.Operation == msg.OperationAwait) && !l.HasWhole(r.Target.Kind) {
		concealInputs(r, reply)
	}
	if r.Operation == msg.OperationDescribe && !l.HasWhole(r.Target.Kind) && !slices.Contains(l.Only, r.Target.Kind+"/"+msg.HandlerRun) {
		reply.State, reply.Ticket = nil, nil // they show what the run waits for
	}
}

// concealInputs removes the input of a present run from the conflicts in a reply to another application. Its own starts
// never store that, but its key may name the stored answer of an ordinary start.
func concealInputs(r *msg.Request, reply *msg.Reply) {
	conceal := func(e *msg.Error, run msg.Ref) *msg.Error {
		if msg.IsStartConflict(e, run) && !e.Has(msg.CodeAlreadyExists) {
			concealed := msg.StartConflict(run, "with another input; use another id").WithAdvice(e.Advice).With(e.Also...)
			concealed.Unapplied = e.Unapplied
			return concealed
		}
		return e
	}

	reply.Err = conceal(reply.Err, r.Target)
	if r.Operation != msg.OperationAwait {
		return
	}
	for _, end := range reply.TakeEnds() {
		end.Err = conceal(end.Err, msg.Ref{Kind: r.Target.Kind, Key: end.ID})
		reply.AddEnd(end)
	}
}

// dropHeartbeats removes the heartbeats of steps, which belong to the history. It also removes the beginnings of
// their attempts, because an activity would seem to have been quiet since then.
func dropHeartbeats(list []msg.Pending) {
	for n := range list { // no other reply shares the list
		list[n].Beat = nil
		list[n].Began = 0
	}
}

// limitPermits returns a page of permits without those of other callers. A page that it cannot read becomes empty.
func (l limits) limitPermits(body []byte) []byte {
	var all, own answer.PermitPage
	if json.Unmarshal(body, &all) == nil {
		own.Permits = slices.DeleteFunc(all.Permits, func(p answer.Permit) bool { return !l.Sees(p.Holder.Kind, p.Holder.Key) })
	}
	body, _ = answer.Encode(&own) // it was decoded from JSON
	return body
}

// limitHolders removes the holders of locks and workers that are outside the limits.
func (l limits) limitHolders(reply *msg.Reply) {
	for n := range reply.Pending { // no other reply shares the list
		l.limitPending(&reply.Pending[n])
	}
	reply.Locks = slices.Clone(reply.Locks)
	for n := range reply.Locks {
		reply.Locks[n].Holders = l.ownHolders(reply.Locks[n].Holders)
	}
	changeDetails(reply, func(d *msg.Detail) {
		if d.Item != nil {
			d.Item = new(*d.Item)
			l.limitPending(&d.Item.Pending)
		}
	})
}

func (l limits) limitPending(x *msg.Pending) {
	x.Holders = l.ownHolders(x.Holders)
	if x.Task != nil && !l.sees(x.At) { // the target of its function's call
		x.At = msg.Ref{}
	}
}

func (l limits) ownHolders(all []msg.LockHolder) []msg.LockHolder {
	return slices.DeleteFunc(slices.Clone(all), func(h msg.LockHolder) bool { return !l.sees(h.Holder.Workflow) })
}

// limitOutside leaves only the obstacles of steps that wait at an instance outside the limits.
func (d *Door) limitOutside(list []msg.Pending, at msg.Ref) {
	for n := range list {
		x := &list[n]
		*x = msg.Pending{Step: x.Step, Obstacle: x.Obstacle, Reason: x.Reason, Ahead: x.Ahead, Holders: x.Holders, Attempt: x.Attempt, Due: x.Due}
	}
	d.concealer.pending(list, at)
}

// changeDetails calls a function with a copy of the detail of each row of a reply.
func changeDetails(reply *msg.Reply, change func(*msg.Detail)) {
	if reply.Findings == nil {
		return
	}
	found := *reply.Findings
	found.Rows = slices.Clone(found.Rows)
	for n := range found.Rows {
		if row := &found.Rows[n]; row.Detail != nil {
			row.Detail = new(*row.Detail)
			change(row.Detail)
		}
	}
	reply.Findings = &found
}
