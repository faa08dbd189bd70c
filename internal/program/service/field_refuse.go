package service

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
)

// This file checks the inputs of handlers and events. It refuses one that has a renamed field, or that must be lossless and would
// lose a value. It also warns of members that a handler drops.

// receiver has the slots of an input under each name of its handler, because the field log knows no aliases.
type receiver []*slot

func (p *Program) addReceiver(k *servedKind, h *Handler) {
	drops := h.Drops
	if k.workflow() != nil {
		drops = slices.Concat(drops, k.declaration.Drops)
	}
	names := append([]string{h.Name}, h.Aliases...)
	r := make(receiver, len(names))
	for n, name := range names {
		r[n] = newSlot(msg.InputSlot(k.declaration.Name, name), &h.Input, drops)
		r[n].isAlias = n > 0
		p.receivers[[2]string{k.declaration.Name, name}] = r
	}
}

// renamedIn returns an error if an input has a field that looks renamed.
func (r receiver) renamedIn(input msg.Payload, log *msg.FieldLog) error {
	for _, s := range r {
		if !log.MayHaveRenames(s.name) {
			continue
		}
		if err := s.renamedIn(input, s.probe(), "", log); err != nil {
			return err
		}
	}
	return nil
}

// unreadable is program.Description.Unreadable.
func (p *Program) unreadable(r *msg.Request, log *msg.FieldLog) *msg.Error {
	kind := r.Target.Kind
	if r.Operation == msg.OperationRaise {
		kind = ""
	}
	if err := p.receivers[[2]string{kind, r.Handler}].renamedIn(r.Payload, log); err != nil {
		return msg.Invalid("the input of %s: %v", r.Handler, err)
	}
	return nil
}

// refuseRenamed returns the outcome of an input with a field that looks renamed, or nil. A client that waits gets an
// error. Any other input has been accepted, and waits for code that can read it.
func (p *Program) refuseRenamed(h *boundHandler, t *msg.Turn) *msg.Outcome {
	m := t.Message
	err := p.receivers[h.input].renamedIn(m.Payload, t.State.FieldLog())
	switch {
	case err == nil:
		return nil
	case m.Kind == msg.MessageCall && m.Sender.Kind == "":
		return &msg.Outcome{Run: t.Run, Err: msg.Invalid("the input of %s: %v", h.name, err)}
	}
	return &msg.Outcome{Run: t.Run, Fault: fmt.Sprintf("the input of %s: %v", h.name, err), Park: true}
}

// refuseLoss returns the refusal of a request with msg.Request.Lossless whose input has a value in a field that this
// program neither reads nor drops, or nil. A deployment can cure that, so its sender waits
// (docs/design/calls-between-applications.md#values-that-cannot-be-read).
//
// The field log cannot decide, because it has a new field as soon as one node does.
func (p *Program) refuseLoss(r *msg.Request) *msg.Error {
	if !r.Lossless {
		return nil
	}
	slots := p.receivers[[2]string{r.Target.Kind, r.Handler}]
	if len(slots) == 0 || slots[0].probe().Knows(r.Payload.Body) {
		return nil
	}

	s := slots[0]
	reading, _ := s.probe().Read(r.Payload) // An input that does not decode gets its own error.
	for _, e := range reading.Unread {
		if !isDropped(s.drops, e.Path) {
			return msg.Invalid("%s of %s has no field %.200q, and would lose its value: deploy code that has the field, "+
				"or ignore it with holdfast.Drops(%.200[3]q)", r.Handler, r.Target.Kind, e.Path).AsRefusal()
		}
	}
	return nil
}

// Dropped members. Each handler with a codec warns once of a member that it drops from an input in JSON. The sender may use the
// JSON of that codec's format, which has other names than Go's.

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
