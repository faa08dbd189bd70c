package ingress

import (
	"cmp"
	"context"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// viewOf returns the view that a request names, or nil. A kind of the application hides a view
// with its name.
func (i *Ingress) viewOf(r *msg.Request) *program.View {
	if v := i.views[r.Target.Kind]; v != nil && i.kinds.Get(r.Target.Kind) == nil {
		return v
	}
	return nil
}

// doView lists or inspects the entities of a hidden kind.
func (i *Ingress) doView(ctx context.Context, v *program.View, r *msg.Request) msg.Reply {
	hidden := *r
	hidden.Target.Kind = v.Kind
	if err := i.checkReady(); err != nil {
		return msg.Reply{Err: err}
	}
	if !r.Operation.WorksOnViews() {
		return msg.Reply{Err: msg.Invalid("entities of kind %s can only be listed and inspected: change them through their application", r.Target.Kind)}
	}
	switch r.Operation {
	case msg.OperationList:
		return i.gather(ctx, &hidden)
	case msg.OperationDetails:
		return i.viewDetails(ctx, v, &hidden)
	}
	reply := i.sendAndWait(ctx, &hidden)
	if s := reply.State; s != nil {
		body, err := v.Show(hidden.Target, s)
		if err != nil {
			return msg.Reply{Err: msg.Errorf(msg.CodeFailed, "show %s: %v", r.Target, err)}
		}
		reply.State = &msg.Snapshot{Exists: s.Exists, Version: s.Version, Root: msg.Payload{Body: body}}
	}
	return reply
}

// viewDetails returns the details of an entity of a hidden kind. They need its state, which is read after them.
func (i *Ingress) viewDetails(ctx context.Context, v *program.View, r *msg.Request) msg.Reply {
	reply := i.sendAndWait(ctx, r)
	if reply.Err != nil {
		return reply
	}
	entity := i.sendAndWait(ctx, &msg.Request{Operation: msg.OperationInspect, Target: r.Target})
	if entity.Err != nil {
		return entity
	}
	reply.Details = cmp.Or(reply.Details, new(msg.Details))
	if err := v.Explain(r.Target, cmp.Or(entity.State, new(msg.Snapshot)), reply.Details); err != nil {
		return msg.Reply{Err: msg.Errorf(msg.CodeFailed, "show the details of %s: %v", r.Target, err)}
	}
	return reply
}
