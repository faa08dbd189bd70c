package service

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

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
