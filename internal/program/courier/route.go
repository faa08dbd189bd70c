package courier

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// This file turns the messages of an outcome to their outboxes and children, and refuses those that cannot cross.

// find returns the route on which a sender reaches a kind, or nil if that is not another application's.
func (c *Courier) find(sender, kind string) *route {
	for n := range c.routes[kind] {
		if r := &c.routes[kind][n]; r.callers == nil || r.callers[sender] {
			return r
		}
	}
	return nil
}

// Find returns the application in which a sender reaches a kind, and that kind. Both are nil for any other kind.
func (c *Courier) Find(sender, kind string) (*msg.Remote, *Kind) {
	if r := c.find(sender, kind); r != nil {
		return r.to.Remote, &r.Kind
	}
	return nil, nil
}

// Handler returns the handler with a name, or the zero value.
func (k *Kind) Handler(name string) msg.Handler {
	if n := slices.IndexFunc(k.Handlers, func(h msg.Handler) bool { return h.Name == name }); n >= 0 {
		return k.Handlers[n]
	}
	return msg.Handler{}
}

// Refusal returns the error of something that does not work between applications.
func Refusal(what string, to *msg.Remote) error {
	return fmt.Errorf("%s cannot reach application %s: see %s", what, to.Name, msg.RemotePage)
}

// Refuse returns the outcome of a turn with a refusal. No code of a workflow gets the error, so that a later release
// can allow the request without changing a journal.
func Refuse(t *msg.Turn, err error) *msg.Outcome {
	if t.Mode == msg.ModeWorkflow {
		return &msg.Outcome{Run: t.Run, Fault: err.Error(), Park: true}
	}
	return &msg.Outcome{Run: t.Run, Err: msg.Invalid("%v", err)}
}

// Route returns the outcome of a turn with its messages to other applications on their way. It may change o.
func (c *Courier) Route(ctx context.Context, t *msg.Turn, o *msg.Outcome) *msg.Outcome {
	if own := c.own[t.Message.Target.Kind]; own != nil {
		for n := 0; own.child != nil && n < len(o.Sends); n++ {
			out := &o.Sends[n]
			out.Kept = out.Marks.Remote().Kept
			next := childRequest(t, out)
			if next.OfChild {
				next.noteStepKey(t)
			}
			enclose(out, &next)
		}
		return o
	}

	if err := c.checkOutcome(t.Message.Target.Kind, o); err != nil {
		return Refuse(t, err)
	}
	for n := range o.Sends {
		out := &o.Sends[n]
		if to := c.find(t.Message.Target.Kind, out.Target.Kind); to != nil && out.Kind != msg.MessageCancel {
			to.redirect(ctx, t, out)
		} else if c.Serves(out.Target.Kind) && out.Step > 0 {
			markStart(t, out)
		}
	}
	return o
}

// checkOutcome returns the refusal of the first part of an outcome that cannot cross, or nil.
func (c *Courier) checkOutcome(sender string, o *msg.Outcome) (err error) {
	refuse := func(what, kind string) {
		if r := c.find(sender, kind); r != nil && what != "" {
			err = cmp.Or(err, Refusal(what, r.to.Remote))
		}

		// A Ref may come from a client, whose lock on an outbox would hold up the requests of others.
		if own := c.own[kind]; own != nil && what != "" {
			err = cmp.Or(err, Refusal(what, own.to.Remote))
		}
	}

	if o.Tail != nil {
		refuse("Tail", o.Tail.Target.Kind)
	}
	if o.Lock != nil {
		for _, key := range o.Lock.Keys {
			refuse("a lock", key.Ref.Kind)
		}
	}
	for n := range o.Sends {
		out := &o.Sends[n]
		for _, ref := range out.Refs {
			refuse("an event", ref.Kind)
		}

		kind := out.Target.Kind
		if c.Serves(kind) {
			kind = msg.WorkflowOfRemoteChild(kind)
		}
		refuse(obstacleOf(out), kind)
	}
	return err
}

// obstacleOf names the property that keeps a message from crossing, or returns "".
func obstacleOf(out *msg.Outgoing) string {
	isChild := out.Kind == 0 && out.Step > 0 && out.Handler == msg.HandlerRun
	switch policy := out.OnConflict; {
	case out.Kind == msg.MessageExists:
		return "Exists"
	case out.Kind == msg.MessageDelete:
		return "Delete"
	case out.Hold:
		return "a call under locks"
	case out.Deadline != 0:
		return "a request with Deadline"
	case policy == msg.ConflictAttach, out.Handler != msg.HandlerRun:
		return ""
	case isChild:
		return "a child with the policy " + policy.Name()
	case policy == msg.ConflictReplace:
		return "a start with the policy replace"
	}
	return ""
}

// redirect turns a message to its outbox. One for a workflow goes through the inbox of the child, where it keeps its
// order with the start and the cancellation of a child.
func (r *route) redirect(ctx context.Context, t *msg.Turn, out *msg.Outgoing) {
	sender, target := t.Message.Target, out.Target
	next := request{Sender: sender.String(), Kind: target.Kind, Key: target.Key, Handler: out.Handler, IdempotencyKey: out.Identity.IdempotencyKey}
	next.setInput(out.Payload)

	out.Target = r.to.RemoteOutboxOf(sender, target)
	switch mode := r.Handler(out.Handler).Mode; {
	case mode == msg.ModeRead:
		next.Reads = true
	case r.Form == msg.FormMachine: // A call would hold up the outbox while the machine defers it.
		next.Operation = client.Submit
	case mode == msg.ModeSignal:
		next.Operation = client.Signal
	case mode == msg.ModeWorkflow:
		// A delayed start takes its id at once. Its key only serves to make that id.
		next.Operation = client.Start
		next.OnConflict = out.OnConflict.Name()
		next.IdempotencyKey = ""
		next.NotBefore = out.NotBefore
		out.NotBefore = 0
	}
	if r.Form == msg.FormWorkflow {
		out.Target = msg.Ref{Kind: r.to.RemoteChildKind(target.Kind), Key: target.Key}
	}

	switch {
	case next.IdempotencyKey != "" || next.Reads:
	case out.Serial.Count > 0:
		next.IdempotencyKey = stepKey(t, target, out)
		next.noteStepKey(t)
	default:
		next.IdempotencyKey = program.NewID(ctx)
	}
	enclose(out, &next)
}

// enclose makes a request the input of a message.
func enclose(out *msg.Outgoing, r *request) {
	out.Handler = msg.HandlerRequest
	out.Payload = encode(r)
	out.Affinity = ""
	out.Identity = msg.Identity{}
	out.OnConflict = msg.ConflictAttach
}

// markStart adds the marks to the start of a child.
func markStart(t *msg.Turn, out *msg.Outgoing) {
	w := t.Workflow
	out.Marks.Update(func(marks *msg.RareMarks) {
		// The key comes from the parent's step, because a restore may lose the child and repeat that step.
		marks.Remote = msg.RemoteMarks{StartKey: stepKey(t, out.Target, out), Kept: out.Kept, Follows: w.LineageOrZero().Earlier > 0}
	})
}

// stepKey returns the idempotency key of a workflow's message. It follows from the run, so a turn that a restore repeats has the
// same.
func stepKey(t *msg.Turn, target msg.Ref, out *msg.Outgoing) string {
	// A delayed run may begin at another time after a restore, so only a run without a seed takes that in its place.
	w := t.Workflow
	secret := string(w.Seed[:])
	if w.Seed.IsZero() {
		secret = strconv.FormatInt(int64(w.StartedAt), 10)
	}

	s := out.Serial
	sum := msg.FingerprintOf("remote", secret, t.Message.Target.String(), target.String(), out.Handler, fmt.Sprint(w.Run, s.Count, s.Undo, s.Heard))
	return hex.EncodeToString(sum[:])
}
