package translate

import (
	"context"
	"strings"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
	"github.com/holdfast-io/holdfast/internal/program/service"
)

var _ service.LocalConn = (*conn)(nil)

// CallHandler implements service.LocalConn.
func (c *conn) CallHandler(ctx context.Context, h *service.Handler, operation msg.Operation, key string, input msg.Payload) ([]byte, error) {
	var invalid *msg.Error
	if !h.Input.Flat {
		input, invalid = Input(input.ContentType, cloneBody(input.Body))
		if invalid != nil {
			return nil, clientError(invalid, false)
		}
	}

	call := typedCall{h, operation, strings.Clone(key), input, traceOf(ctx)} // see detach for the key
	t := newTrip()
	r := call.fill(&t.request)
	invalid = ingress.CheckKey(r)
	if invalid != nil {
		return nil, clientError(invalid, false)
	}

	var session *client.Session
	if c.changes(r) {
		session = c.takeSession(r)
	}
	identity := r.Identity
	c.doInto(ctx, r, &t.reply)
	known := true
	if t.reply.Err != nil {
		r, known = c.repeatCall(ctx, call, identity, &t.reply)
	}
	if session != nil {
		endSession(session, known)
	}

	if t.reply.Err != nil {
		_, err := c.convertReply(ctx, &client.Request{}, r, &t.reply, session != nil && !known)
		return nil, err
	}

	output := outputBody(&t.reply.Payload)
	if r == &t.request { // no attempt has failed
		t.freeSent()
	}
	if !h.Output.Flat {
		output = cloneBody(output) // the engine shares it
	}
	return output, nil
}

// typedCall has all that the request of a typed call consists of, except for its identity.
type typedCall struct {
	handler     *service.Handler
	operation   msg.Operation
	key         string
	input       msg.Payload
	traceparent string
}

func (c *typedCall) fill(r *msg.Request) *msg.Request {
	r.Operation = c.operation
	r.Target.Kind, r.Target.Key = c.handler.Kind.Name, c.key
	r.Handler = c.handler.Name
	r.Payload = c.input
	r.Traceparent = c.traceparent
	return r
}

// repeatCall applies the retry policy to a call whose first attempt has failed with reply. It returns the request that
// belongs to the last reply, and reports whether the result is known.
func (c *conn) repeatCall(ctx context.Context, call typedCall, identity msg.Identity, reply *msg.Reply) (r *msg.Request, known bool) {
	known = c.retry.Repeat(ctx, func() retry.Result {
		if r != nil {
			c.doInto(ctx, r, reply)
		}

		// The Door may have changed the failed request, and may keep it. A retry needs a new one.
		if reply.Err != nil {
			r = call.fill(&msg.Request{Identity: identity})
			MarkFinal(c.door, r, reply)
		}
		return resultOf(reply.Err, 0)
	})
	return r, known
}
