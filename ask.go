package holdfast

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// The errors of a request to which the run has not replied.
var (
	// ErrUnhandled means that the run has ended, and its code has never received the request.
	ErrUnhandled = NewError(msg.CodeUnhandled, Conflict)

	// ErrUnanswered means that the request may have had its effect, or may still have it: the function has
	// returned without a reply, or the run was terminated, replaced or restarted.
	ErrUnanswered = systemError(msg.CodeUnanswered)
)

// Request is a declared message to a workflow whose sender waits for a reply; see docs/guide/how-to/requests.md.
// Temporal calls it an update.
type Request[In, Out any] struct{ declaration *service.Handler }

// NewRequest declares a request of a workflow. It needs no binding. A workflow with locks can have none.
func NewRequest[In, Out any](w Runnable, name string, opts ...HandleOption) Request[In, Out] {
	h := newHandler(w.runnable(), msg.ModeSignal, name, position(), reflect.TypeFor[In](), reflect.TypeFor[Out](), opts)
	h.Replies = true
	return Request[In, Out]{h}
}

// Receive returns a future of the next request. The future takes a request when it is awaited or
// selected, not before; each request goes to one future. Call Receive once for each request: see [Signal.Receive].
func (r Request[In, Out]) Receive(ctx *WorkflowContext) *Future[*Asked[In, Out]] {
	input := Signal[In](r).Receive(ctx)
	asked := &Asked[In, Out]{request: takenRequest{declaration: r.declaration, taken: input.step.inner}}
	decoded := false
	return &Future[*Asked[In, Out]]{step: futureStep{inner: input.step.inner}, convert: func(ctx *WorkflowContext) (_ *Asked[In, Out], err error) {
		if !decoded {
			if asked.In, err = input.outcome(ctx); err != nil {
				return nil, err
			}
			decoded = true
		}
		return asked, nil
	}}
}

// Asked is a request that a run has received. It is valid until the function of the run returns.
type Asked[In, Out any] struct {
	In In

	request takenRequest
}

// takenRequest is the part of an Asked that does not depend on its types.
type takenRequest struct {
	declaration *service.Handler
	taken       *workflow.Future
	replied     bool
}

// Reply answers the request with out, or with err if that is not nil. It is a step that does not wait:
// the caller gets the reply when the turn is durable. It also works in a cancelled run, and in
// compensations and clean-up. A second reply parks the run.
func (a *Asked[In, Out]) Reply(ctx *WorkflowContext, out Out, err error) {
	a.request.reply(ctx, &out, err)
}

func (r *takenRequest) reply(ctx *WorkflowContext, out any, err error) {
	d := r.declaration
	switch {
	case d == nil:
		ctx.fail(errors.New("Reply was called for a request that no future has returned: get it from Receive"))
	case r.replied:
		ctx.fail(fmt.Errorf("Reply was called twice for one request %s: reply once", d.Name))
	}
	r.replied = true
	if err != nil {
		ctx.run.Reply(d.Name, r.taken, msg.Payload{}, outcomeOf(err))
		return
	}
	output, err := d.Output.Encode(out)
	if err != nil {
		ctx.run.RepeatIfOutage(err)
		ctx.run.Reply(d.Name, r.taken, msg.Payload{}, msg.Errorf(msg.CodeFailed, "encode the reply of %v, a %v: %v", d, d.Output.TypeName(), err))
		return
	}
	ctx.run.Reply(d.Name, r.taken, output, nil)
}

// RunStart is the start of a run that precedes a request; see [Workflow.OrStart].
type RunStart struct {
	request client.Request
	err     error
}

// OrStart returns the start with which [Request.CallWith] begins the run, unless it exists. Like Submit, it attaches to a run
// with the same input, and is [ErrConflict] for another one, unless the request has the policy [Renew].
func (w Workflow[In, Out]) OrStart(in In) *RunStart {
	return newRunStart(w.declaration, &in)
}

func newRunStart(h *service.Handler, input any) *RunStart {
	r, err := startRequest(h, "", input)
	return &RunStart{r, err}
}

// Call sends the request to a run, and waits for its reply. The end of the context ends only the wait. All calls
// with one [IdempotencyKey] are one request and get one answer, as long as the server keeps keys.
//
// Errors: that of the reply; [ErrNotFound] if there is no such run; [ErrUnhandled]; [ErrUnanswered];
// [ErrInvalidArgument] for a [Deadline]. A workflow cannot call it, but an activity can, with [ClientFrom].
func (r Request[In, Out]) Call(c *ClientContext, id string, in In, opts ...CallOption) (Out, error) {
	return r.CallWith(c, id, in, nil, opts...)
}

// CallWith is [Request.Call] after a start, which may be nil. The start and the request are two steps; a retry completes them.
func (r Request[In, Out]) CallWith(c *ClientContext, id string, in In, start *RunStart, opts ...CallOption) (out Out, err error) {
	err = ask(c, r.declaration, id, &in, &out, start, opts)
	return out, err
}

func ask(c *ClientContext, h *service.Handler, id string, input, output any, start *RunStart, opts []CallOption) error {
	asked, err := h.Request(id, input)
	if err = dropUnknown(c, err); err != nil {
		return refusal(c, err)
	}
	asked.Operation = client.Ask
	asked = withOptions(asked, opts)
	if !asked.Deadline.IsZero() {
		return ErrInvalidArgument.Withf("request %s takes no Deadline: limit the wait with the context", asked.Handler)
	}
	if err := service.CheckAskPolicy(asked.OnConflict); err != nil {
		return ErrInvalidArgument.Withf("%s", err.Message)
	}
	if start != nil {
		if err := start.submit(c, &asked); err != nil {
			return err
		}
	}
	reply, err := c.invoke(asked)
	if err == nil {
		err = h.DecodeReply(reply.Body, output)
	}
	return err
}

// submit starts the run of a request.
func (s *RunStart) submit(c *ClientContext, asked *client.Request) error {
	start := s.request
	if start.Kind != asked.Kind {
		return ErrInvalidArgument.Withf("OrStart is of workflow %q, but request %s is of %s: use the same workflow", start.Kind, asked.Handler, asked.Kind)
	}
	if err := client.CheckKey(asked.Key); err != nil { // a start would make up an id
		return ErrInvalidArgument.Withf("invalid id of a workflow: %v", err)
	}
	start.Key = asked.Key
	start.Header = asked.Header
	service.MoveRenew(asked, &start)
	_, err := submit(c, start, s.err, nil)
	if start.IdempotencyKey != "" && errors.Is(err, ErrUnprocessable) { // an earlier attempt has started it with another input
		return nil
	}
	return err
}
