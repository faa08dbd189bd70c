package service

import (
	"context"
	"sync/atomic"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
)

// This file warns, once for each handler with a codec, of a member that it drops from an input in JSON. The sender may
// use the JSON of that codec's format, which has other names than Go's.

func (p *Program) watchSurplus(in *shape.Input) {
	if !in.HasCodec() {
		return
	}
	if p.warned == nil {
		p.warned = map[*shape.Input]*atomic.Bool{}
	}
	p.warned[in] = new(atomic.Bool)
}

// warnOfSurplus looks at the new inputs of a turn.
func (p *Program) warnOfSurplus(ctx context.Context, t *msg.Turn) {
	m := t.Message
	switch t.Mode {
	case msg.ModeEvent:
		p.warnOfInput(ctx, "", m.Handler, m.Payload)
	case msg.ModeWorkflow:
		for n := range t.Deliveries {
			if d := &t.Deliveries[n]; d.Kind == msg.DeliveryStart {
				p.warnOfInput(ctx, m.Target.Kind, msg.HandlerRun, d.Payload)
			} else if d.Kind == msg.DeliverySignal {
				p.warnOfInput(ctx, m.Target.Kind, d.Name, d.Payload)
			}
		}
	default:
		p.warnOfInput(ctx, m.Target.Kind, m.Handler, m.Payload)
	}
}

func (p *Program) warnOfInput(ctx context.Context, kind, handler string, input msg.Payload) {
	in := p.inputs[[2]string{kind, handler}]
	warned := p.warned[in]
	if warned == nil || warned.Load() {
		return
	}
	if surplus := in.Surplus(input); surplus != nil && !warned.Swap(true) {
		program.Advice(ctx).WarnContext(ctx, "a handler with a codec has dropped a field of an input in JSON", "kind", kind, "handler", handler, "reason", surplus.Message)
	}
}
