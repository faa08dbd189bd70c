package frontend

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// describe stores the descriptors of a proxy.
func (f Frontend) describe(r *remote.Request) *remote.Answer {
	ctx, cancel := context.WithTimeout(context.Background(), pageTimeout)
	defer cancel()
	reply := f.DoRequest(ctx, &msg.Request{Target: cloudstate.SchemaRef(r.Target.ID), Handler: cloudstate.HandlerDescribe,
		Payload: msg.Payload{ContentType: codec.ContentType, Body: r.Body}})
	switch {
	case reply.Err == nil:
		return new(remote.Answer)
	case reply.Err.Code == msg.CodeInvalidArgument:
		return &remote.Answer{Result: remote.Failed(400, "%s", reply.Err.Message)}
	}
	return &remote.Answer{Result: remote.Failed(503, "store the descriptors: %v", reply.Err)}
}
