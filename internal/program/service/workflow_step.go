package service

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
	"github.com/holdfast-io/holdfast/internal/program/service/loss"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// This file has the local steps of a workflow, the invocations of services, and the values that a run refuses.

// Step runs code within the turn, whose result has a shape; see workflow.Context.Local.
func (r *Run) Step(name string, output *shape.Shape, o *workflow.Options, code workflow.Code) (msg.Payload, *msg.Error) {
	if o.Pool != "" {
		o.Mistake("a Step runs in the turn, not in pool %s; use an activity", o.Pool)
	}
	r.program.completeCall(o, nil)
	return r.LocalThen(name, msg.Payload{}, o, code, func(result msg.Payload) {
		if earlier := r.EarlierFields(output); earlier != "" {
			r.ParkIfRenamed("the result of step "+name, output, result, earlier)
		}
		r.NoteResult(nil, output, result)
	})
}

// localCode returns the code of a Local activity, with the interceptors and the bound on its
// concurrency that the activity has when it is not local.
func (p *Program) localCode(b *ActivityBinding) workflow.Code {
	if len(p.interceptors) == 0 && b.Options.Concurrency == 0 {
		return b.Code
	}
	return func(ctx context.Context, input msg.Payload) workflow.Verdict {
		if room := b.localRoom(); room != nil {
			select {
			case room <- struct{}{}:
				defer func() { <-room }()
			case <-ctx.Done():
				return workflow.Verdict{Retryable: true,
					Err: msg.Errorf(msg.CodeResourceExhausted, "%d attempts are running, as many as Concurrency allows", cap(room))}
			}
		}
		code, task := b.Code, workflow.AttemptOf(ctx).TaskRun(b.Activity.Name)
		task.Task.Headers = program.Headers(ctx)
		for _, i := range slices.Backward(p.interceptors) {
			code = i.surroundAttempt(task, p.errors, code)
		}
		return code(ctx, input)
	}
}

// localRoom returns a channel with an element for each running local attempt, or nil if they have
// no bound.
func (b *ActivityBinding) localRoom() chan struct{} {
	b.roomMade.Do(func() {
		if b.Options.Concurrency > 0 {
			b.room = make(chan struct{}, b.Options.Concurrency)
		}
	})
	return b.room
}

// Invocation is a request to a service that is written with a Restate SDK. Its Kind names the service.
type Invocation struct {
	client.Request
	Sort invoke.Sort
}

// CallService starts an invocation as a child.
func (r *Run) CallService(i Invocation) (*workflow.Future, error) {
	policy, err := closePolicy(i.ParentClose)
	if err != nil {
		return nil, err
	}
	in, start, err := i.start(r.Now(), r.NewInvocationID(), true)
	if err != nil {
		return nil, err
	}
	return r.Invoke(in, start, policy), nil
}

// SendService starts an invocation that the workflow does not wait for.
func (r *Run) SendService(i Invocation) error {
	in, start, err := i.start(r.Now(), r.NewInvocationID(), false)
	if err == nil {
		r.SendInvocation(in, start)
	}
	return err
}

// SendService starts an invocation when the turn commits.
func (t *Turn) SendService(i Invocation) error {
	in, start, err := i.start(t.live().turn.Now, t.NewID(), false)
	if err != nil {
		return err
	}
	t.outcome.Sends = append(t.outcome.Sends, invoke.Book(in, start, false))
	return nil
}

// start returns the input of the run and its first message. The idempotency key is only in the input:
// in the message's Identity it would refuse a repeat with another body.
func (i *Invocation) start(now msg.Time, unique string, wait bool) (in *invoke.Input, start msg.Outgoing, err error) {
	target := invoke.Target{Service: i.Kind, Key: i.Key, Handler: i.Handler, Sort: i.Sort}
	in = &invoke.Input{ID: invoke.IDOf(target, i.IdempotencyKey, unique), Target: target,
		IdempotencyKey: i.IdempotencyKey, Headers: headersOf(i.Header), Argument: i.Body}
	due, err := dueAt(now, i.Delay, i.NotBefore)
	if due <= now {
		due = 0 // it keeps its place among the sender's other messages
	}
	start = invoke.Start(in, wait, due)
	return in, start, cmp.Or(err, i.check(in, len(start.Payload.Body)))
}

func (i *Invocation) check(in *invoke.Input, inputBytes int) error {
	isBinary := func(h msg.Header) bool { return !utf8.ValidString(h.Name) || !utf8.ValidString(h.Value) }
	switch names := in.Service + " " + in.Handler; {
	case in.Service == "" || in.Handler == "" || strings.Contains(names, "/") || msg.ValidKey(names) != nil:
		return msg.Invalid("invalid service %q or handler %q: use the names that the service has registered", in.Service, in.Handler)
	case i.IfStarted:
		return msg.Invalid("%s does not take IfStarted: remove the option", names)
	case !i.Deadline.IsZero() || i.OnConflict != "":
		return msg.Invalid("%s takes neither Deadline nor OnConflict: remove the option", names)
	case !utf8.ValidString(in.IdempotencyKey) || slices.ContainsFunc(in.Headers, isBinary):
		return msg.Invalid("a header or the idempotency key for %s is not UTF-8: encode it", names)
	case inputBytes > invoke.FrameBytesMax:
		return msg.Invalid("the input of %s has %d bytes: want at most %d", names, inputBytes, invoke.FrameBytesMax)
	}
	return msg.ValidKey(in.Object().Key)
}

// invocationOf returns the request that has made the start of an invocation. It has only a delay from invoke.Book.
func invocationOf(start *msg.Outgoing) (r client.Request) {
	in, _ := invoke.DecodeInput(start.Payload.Body) // this turn has encoded it
	r = client.Request{Kind: in.Service, Key: in.Key, Handler: in.Handler, Body: in.Argument, IdempotencyKey: in.IdempotencyKey}
	if in.Due != 0 {
		r.NotBefore = in.Due.Std()
	}
	if len(in.Headers) > 0 {
		r.Header = headerMap(in.Headers)
	}
	return r
}

// Refused values. A replay refuses exactly the values that its journal has refused, with the same errors
// (docs/design/values.md#waived-refusals).

// Judged returns the argument with which the run encodes or decodes the value at pointer. Pass the error to Refusal.
func (r *Run) Judged(pointer any) any {
	if r.MayBeAtRefusal() {
		return shape.MaybeRefused{Pointer: pointer}
	}
	return pointer
}

// Refusal returns the error that the run's code gets for one of encoding or decoding, or nil if the run goes on with the value. The future is
// that of an outcome, whose error does not name its declaration; otherwise it is nil.
func (r *Run) Refusal(err error, of *workflow.Future) error {
	recorded := loss.Recorded(err)
	text := ErrorText(recorded)
	refusal := workflow.Refusal{Hash: msg.FingerprintOf(text), Waived: loss.IsWaived(err)}
	if of != nil {
		refusal.Hash = msg.FingerprintOf(text, fmt.Sprint(of.Step()))
	}
	if loss.Is(err) && !r.RefuseValue(refusal) {
		return nil
	}

	if loss.Advice(err) != "" {
		r.WarnOnce("a workflow has refused a value", "error", err.Error())
	}
	return recorded
}

// Park is Fail for an error that may be from Refusal. No code sees the reason of a parked run, so it has the advice.
func (r *Run) Park(err error) {
	if advice := loss.Advice(err); advice != "" {
		err = fmt.Errorf("%w%s", loss.Recorded(err), advice)
	}
	r.Fail(err)
}
