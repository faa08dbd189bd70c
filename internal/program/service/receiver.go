package service

import (
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file refuses the inputs of handlers and events that have a renamed field.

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
