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

	fill := func(r *msg.Request) *msg.Request {
		r.Operation = operation
		r.Target.Kind = h.Kind.Name
		r.Target.Key = strings.Clone(key) // see detach
		r.Handler = h.Name
		r.Payload = input
		r.Traceparent = traceOf(ctx)
		return r
	}
	t := newTrip()
	r := fill(&t.request)
	invalid = ingress.CheckKey(r)
	if invalid != nil {
		return nil, clientError(invalid, false)
	}

	var session *client.Session
	if c.changes(r) {
		session = c.takeSession(r)
	}
	identity := r.Identity
	known := c.retry.Repeat(ctx, func() retry.Result {
		c.doInto(ctx, r, &t.reply)

		// The Door may have changed the failed request, and may keep it. A retry needs a new one.
		if t.reply.Err != nil {
			r = fill(&msg.Request{Identity: identity})
			MarkFinal(c.door, r, &t.reply)
		}
		return resultOf(t.reply.Err, 0)
	})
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
