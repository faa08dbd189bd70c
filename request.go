package holdfast

import (
	"reflect"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service"
	"github.com/holdfast-io/holdfast/internal/program/service/loss"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
)

// Sender is a context that may send messages. They leave when its turn commits, and
// not at all if it does not. [UpdateContext], [EventContext], [MachineContext] and
// [WorkflowContext] are Senders; a program outside uses Submit.
type Sender interface {
	canSend(client.Request)
	fail(error)
	checkAddress(kind string)
	newID() string
	sendActivity(*service.Activity, msg.Payload, client.Request)
	sendService(service.Invocation) error
	tail(client.Request) (refusal *msg.Error)
}

// Caller is a context that may wait for a reply: [WorkflowContext] or
// [ClientContext]. A turn may not, because its entity would wait, too.
type Caller interface {
	canWait(client.Request) ([]byte, error)
}

// newHandler declares a handler.
func newHandler(k *service.Kind, mode msg.Mode, name, at string, in, out reflect.Type, opts []HandleOption) *service.Handler {
	c := contractOf(opts)
	h := &service.Handler{Contract: c, Kind: k, Name: name, At: at, Mode: mode, Input: declaredShape(in, c).Varying(c.Varies), Output: declaredShape(out, c)}
	h.Output.Reply = true
	return h.Declare()
}

// requestValue is request with one allocation for the input and the output.
func requestValue[Out, In any](c Caller, h *service.Handler, op client.Operation, key string, in In, opts []CallOption) (Out, error) {
	both := &struct {
		in  In
		out Out
	}{in: in}
	err := request(c, h, op, key, &both.in, &both.out, opts)
	return both.out, err
}

// request makes a request, waits for its reply and decodes it.
func request(c Caller, h *service.Handler, op client.Operation, key string, input, output any, opts []CallOption) error {
	payload, err := h.EncodeInput(judged(c, input))
	if err != nil {
		if err = refusal(c, dropUnknown(c, err)); err != nil {
			return err
		}
	}
	body, err := waitFor(c, h, op, key, payload, opts)
	if err != nil {
		return err
	}

	err = h.DecodeReply(body, judged(c, output))
	if w, ok := c.(*WorkflowContext); ok {
		w.run.CheckResult(h, body, err)
	}
	if err != nil {
		return unlessRecorded(c, err)
	}
	return nil
}

// dropUnknown is shape.DropUnknown for the input of a client. Any other caller keeps the error.
func dropUnknown(c Caller, err error) error {
	if outside, _ := c.(*ClientContext); outside != nil && outside.Context != nil {
		return shape.DropUnknown(outside.Context, err)
	}
	return err
}

// waitFor is c.canWait. It spares a client the copies of the request: a pointer that
// passes an interface would move it to the heap.
func waitFor(c Caller, h *service.Handler, op client.Operation, key string, input msg.Payload, opts []CallOption) ([]byte, error) {
	outside, _ := c.(*ClientContext)
	if outside != nil && outside.dialled == nil && len(opts) == 0 && (op == client.Call || op == client.Peek) {
		if local, ok := outside.conn.(service.LocalConn); ok && program.Headers(outside.Context) == nil {
			operation := msg.OperationCall
			if op == client.Peek {
				operation = msg.OperationPeek
			}
			body, err := local.CallHandler(outside.Context, h, operation, key, input)
			if err != nil {
				return nil, arrived(outside.markIfRead(err, h.Mode == msg.ModeRead), outside.Err())
			}
			return body, nil
		}
	}
	r := client.Request{Operation: op}
	h.RequestInto(&r, key, input)
	if len(opts) > 0 {
		r = withOptions(r, opts)
	}
	if outside != nil {
		reply, err := outside.invokeAs(&r, h.Mode == msg.ModeRead)
		return reply.Body, err
	}
	return c.canWait(r)
}

// withOptions is apart so that a call without any, which is most, allocates no
// request.
func withOptions(r client.Request, opts []CallOption) client.Request {
	for _, o := range opts {
		o.forCall(&r)
	}
	return r
}

// submit makes a request from outside, unless err reports that it is invalid.
func submit(c *ClientContext, r client.Request, err error, opts []SendOption) (client.Reply, error) {
	if err = dropUnknown(c, err); err != nil {
		return client.Reply{}, refusal(c, err)
	}
	if len(opts) > 0 {
		r = withSendOptions(r, opts)
	}
	return c.invoke(r)
}

// withSendOptions is withOptions for a send.
func withSendOptions(r client.Request, opts []SendOption) client.Request {
	for _, o := range opts {
		o.forSend(&r)
	}
	return r
}

// submitTo submits an input to a handler.
func submitTo(c *ClientContext, h *service.Handler, key string, input any, opts []SendOption) (invocationID string, err error) {
	r, err := h.Request(key, input)
	r.Operation, r.OneWay = client.Submit, true
	reply, err := submit(c, r, err, opts)
	return reply.InvocationID, err
}

// send sends a request from a turn. An invalid one fails the turn.
func send(s Sender, r client.Request, err error, opts []SendOption) {
	if err := refusal(s, err); err != nil {
		s.fail(err)
		return
	}
	for _, o := range opts {
		o.forSend(&r)
	}
	s.canSend(r)
}

// tail passes the caller on. The handler has to return the result.
func tail(s Sender, r client.Request, err error) error {
	if err := refusal(s, err); err != nil {
		if _, ok := s.(*WorkflowContext); !ok || !loss.Is(err) { // a workflow returns it, and is compensated
			s.fail(err)
		}
		return err
	}
	if cancelled := s.tail(r); cancelled != nil {
		return received(cancelled)
	}
	return service.ErrTailed
}
