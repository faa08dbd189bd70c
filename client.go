package holdfast

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/service"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// Client makes typed requests from outside. It is safe for concurrent use.
type Client struct{ conn client.Conn }

// NewClient returns a client that uses a connection.
func NewClient(c client.Conn) *Client { return &Client{c} }

// Dial returns a client of a server; see [client.Dial]. It connects with the first request.
func Dial(url string, options ...client.HTTPOption) *Client {
	return NewClient(client.Dial(url, options...))
}

// Conn returns the untyped connection.
func (c *Client) Conn() client.Conn { return c.conn }

// With binds a context, which has the deadline and the trace of requests. Its end ends
// the wait, not accepted work. An overloaded server drops a call that it has not accepted by then.
//
// The client repeats a request whose answer was lost, and the server processes it once. With the context of an activity
// or a [Step], so it does if another attempt repeats the request: each one that would take effect again gets an idempotency
// key, as with [ClientFrom]. If every attempt must send it anew, as one that polls with an update or takes a lease, pass an
// [IdempotencyKey] made from [Attempt.Execution] and a count. To call another application from a workflow, see
// docs/guide/how-to/remote.md.
func (c *Client) With(ctx context.Context) *ClientContext {
	with := &ClientContext{Context: ctx, conn: c.conn}
	if ctx != nil {
		with.dialled = workflow.DialledOf(ctx)
	}
	if with.dialled != nil {
		with.sender = with.dialled.NewSender(c.conn)
	}
	return with
}

// ClientContext is a client bound to a context.
type ClientContext struct {
	context.Context
	conn client.Conn

	dialled *workflow.Dialled // of the attempt in whose context With or ClientFrom was called; nil outside of one
	sender  *workflow.Sender  // nil if no request gets an automatic key
}

func (c *ClientContext) invoke(r client.Request) (client.Reply, error) { return c.invokeAt(&r) }

// invokeAt is invoke without a copy of the request.
func (c *ClientContext) invokeAt(r *client.Request) (client.Reply, error) {
	return c.invokeAs(r, false)
}

// invokeAs is invokeAt for a caller that knows whether the handler is a read, which the request does not show.
func (c *ClientContext) invokeAs(r *client.Request, reads bool) (client.Reply, error) {
	if c == nil || c.conn == nil {
		if c != nil && c.Context != nil && workflow.AttemptOf(c.Context) != nil {
			return client.Reply{}, ErrUnavailable.Withf("a Step or Local activity has no client: " +
				"make the request in an activity without Local, or with the workflow's context")
		}
		return client.Reply{}, ErrUnavailable.Withf("the context has no connection; make it with Client.With")
	}
	if err := service.CheckConditions(r, false); err != nil {
		return client.Reply{}, received(err)
	}
	if err := service.CheckGuarantees(r, false); err != nil {
		return client.Reply{}, received(err)
	}
	service.AddHeaders(c.Context, r)
	reply, err := c.invokeWithKey(r, reads)
	if err != nil {
		err = c.markIfRead(err, reads || !r.Operation.Changes() && r.Operation != client.WriteStream)
		return reply, arrived(c.noteFinal(err, r, reads), c.Err())
	}
	return reply, nil
}

// markIfRead marks the error of a read without an answer. A connection cannot tell the call of a read from that of
// an update, and a program's own connection marks nothing.
func (c *ClientContext) markIfRead(err error, isRead bool) error {
	if failure, ok := errors.AsType[*client.Error](err); ok && failure.Unknown && isRead {
		return workflow.AsReadError(err, c.conn)
	}
	return err
}

// invokeConn gives a request to the connection. An attempt follows the requests of its clients.
func (c *ClientContext) invokeConn(r *client.Request, reads bool) (client.Reply, error) {
	if c.dialled == nil {
		return c.conn.Invoke(c.Context, *r)
	}

	reply, err := c.conn.Invoke(c.Context, *r)
	c.dialled.NoteResult(r, !reads && r.Operation.Changes(), err)
	return reply, err
}

// noteFinal adds a cause to the stored error of an activity's request. The server warns if two attempts fail with the same one.
func (c *ClientContext) noteFinal(err error, r *client.Request, reads bool) error {
	failure, ok := errors.AsType[*client.Error](err)
	if !ok || r.IdempotencyKey == "" || workflow.AttemptOf(c.Context) == nil {
		return err
	}

	// Servers mark only the errors that invite a retry. An update's plain error or panic is stored too. Without the
	// cause, a restart would keep the attempt's id and so its keys, and get that error again from the corrected code.
	isPlain := failure.Code == msg.CodeFailed || failure.Code == msg.CodePanic
	isOfUpdate := !reads && !failure.InTransit && !failure.Unknown
	if isStored := failure.Final || (isPlain && isOfUpdate); !isStored {
		return err
	}
	return errors.Join(err, service.StoredAnswerTo(r.Kind, r.Key, r.Handler, r.IdempotencyKey))
}

func (c *ClientContext) canWait(r client.Request) ([]byte, error) {
	reply, err := c.invokeAt(&r)
	return reply.Body, err
}

var _ Caller = (*ClientContext)(nil)

// Invocation is a durable request whose result may be pending.
type Invocation[Out any] struct {
	ID string // of a workflow, that of the run

	workflow string       // "": an update
	output   *shape.Shape `holdfast:"volatile"` // nil: JSON
	answer   []byte       `holdfast:"volatile"` // the reply to Submit, or nil
	start    string       `holdfast:"volatile"` // the invocation of a start whose policy renews or replaces, so that its id may get a later run

	refusal *workflow.StoredRefusal `holdfast:"volatile"` // for its error, if every attempt of an activity gets this invocation; or nil
}

// invocation has the fields of every Invocation, and the code that does not depend on the type of the result.
type invocation Invocation[Void]

// status waits until the invocation has ended or the server stops waiting, and returns
// its status.
func (r invocation) status(c *ClientContext) (a answer.Invocation, err error) {
	body := r.answer
	if r.workflow == "" || body == nil {
		request := client.Request{Operation: client.Result, InvocationID: r.ID, Wait: true}
		if r.start != "" {
			request.InvocationID = r.start
			request.Kind = r.workflow
		} else if r.workflow != "" {
			request = client.Request{Operation: client.Describe, Kind: r.workflow, Key: r.ID, Wait: true}
		}
		reply, err := c.invoke(request)
		if err != nil {
			return a, err
		}
		body = reply.Body
	}
	if result, ok := answer.CompletedResult(body); ok {
		return answer.Invocation{Status: msg.StatusCompleted.String(), Result: result}, nil
	}
	if err = json.Unmarshal(body, &a); err != nil {
		err = fmt.Errorf("decode the status of invocation %s: %w", r.ID, err)
	}
	return a, err
}

// Await waits for the result until the context ends. [ErrNotFound] if the server does
// not know the invocation, or not any more.
func (r Invocation[Out]) Await(c *ClientContext) (out Out, err error) {
	err = invocation(r).await(c, &out)
	return out, err
}

func (r invocation) await(c *ClientContext, out any) error {
	for {
		status, err := r.status(c)
		if err != nil {
			return err
		}
		r.answer = nil
		switch {
		case status.Error != nil:
			failure := failureOf(status.Error)
			if workflow.AttemptOf(c.Context) != nil { // See noteFinal.
				failure.cause = errors.Join(failure.cause, service.StoredAnswerTo(r.workflow, r.ID, r.start))
			}
			if r.refusal != nil {
				failure.cause = errors.Join(failure.cause, r.refusal)
			}
			return failure
		case status.Status == msg.StatusCompleted.String():
			return r.decode(status.Result, out)
		case c.Err() != nil:
			return fmt.Errorf("wait for invocation %s: %w", r.ID, context.Cause(c))
		}
	}
}

// failureOf returns the error of an invocation or a workflow.
func failureOf(e *answer.Error) *Error {
	failure := &Error{Code: e.Code, Message: e.Message, Detail: e.DetailBytes(), cause: errorsOf(e.Also)}
	if e.Class != nil {
		failure.Class = Class(*e.Class)
	}
	return failure
}

func (r invocation) decode(result json.RawMessage, out any) error {
	form := r.output
	if form == nil {
		form = new(shapeAt(out))
	}
	if form.Void {
		return nil
	}
	if err := decodeShown(form, result, out); err != nil {
		return fmt.Errorf("decode the result of invocation %s as %v: %w", r.ID, form.Value, err)
	}
	return nil
}

// decodeShown stores a value from the JSON of an answer at pointer.
func decodeShown(form *shape.Shape, value json.RawMessage, pointer any) (err error) {
	payload := msg.Payload{Body: value}
	if form.Codec != nil {
		if payload, err = shape.Unwrap(value); err != nil {
			return err
		}
	}
	return form.DecodeReply(payload, pointer)
}
