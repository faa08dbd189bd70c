package frontend

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// describe stores the descriptors of a proxy, but only on data with rows: an earlier release opens the other data,
// and does not know schemas.
func (f Frontend) describe(r *remote.Request) *remote.Answer {
	ctx, cancel := context.WithTimeout(context.Background(), pageTimeout)
	defer cancel()
	probe := (&view.Control{Action: view.ActionDelete}).Request(0) // of no view, so it only fails without rows
	probe.Target = cloudstate.SchemaRef(r.Target.ID)               // the door of a pool wants a key
	reply := f.DoRequest(ctx, probe)
	if reply.Err == nil {
		reply = f.DoRequest(ctx, &msg.Request{Target: cloudstate.SchemaRef(r.Target.ID), Handler: cloudstate.HandlerDescribe,
			Payload: msg.Payload{ContentType: codec.ContentType, Body: r.Body}})
	}
	switch {
	case reply.Err == nil:
		return new(remote.Answer)
	case reply.Err.Code == msg.CodeInvalidArgument:
		return &remote.Answer{Result: remote.Failed(400, "%s", reply.Err.Message)}
	}
	return &remote.Answer{Result: remote.Failed(503, "store the descriptors: %v", reply.Err)}
}
