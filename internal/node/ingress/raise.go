package ingress

import (
	"cmp"
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// This file checks events and operations on locks.

// admitRaise returns an error if an event is invalid. It sets the target of the request
// to the first entity of the event, in the order of Refs, so that a repeat goes to the
// same partition.
func (i *Ingress) admitRaise(r *msg.Request) *msg.Error {
	event := i.events[r.Handler]
	if event == nil {
		return msg.NotFound("unknown event %q; events: %s", r.Handler, i.eventNames(r.Handler)).AsRefusal()
	}
	if err := i.checkBody(r); err != nil {
		return err
	}

	refusal := i.checkInput(r)
	if err := i.placeEvent(event, r); err != nil {
		return cmp.Or(refusal, err)
	}
	if refusal != nil {
		return i.admitOnlyRepeat(r, refusal)
	}
	return i.checkRoomFor(r)
}

// placeEvent sets the entities and the target of an event.
func (i *Ingress) placeEvent(event *program.Event, r *msg.Request) *msg.Error {
	if len(r.Refs) == 0 && event.Touches != nil {
		refs, err := event.Touches(r.Payload)
		if err != nil {
			return err
		}
		r.Refs = refs
	}
	if err := i.checkRefs(r); err != nil {
		return err
	}
	r.Refs = slices.Clone(r.Refs)
	slices.SortFunc(r.Refs, msg.Ref.Compare)
	r.Target = r.Refs[0]
	return nil
}

// checkRefs returns an error if the entities of an event are invalid.
func (i *Ingress) checkRefs(r *msg.Request) *msg.Error {
	switch {
	case len(r.Refs) == 0:
		return msg.Invalid("event %s has no entities", r.Handler)
	case len(r.Refs) > msg.KeysMax:
		return msg.TooManyKeys("event %s has %d entities, want at most %d", r.Handler, len(r.Refs), msg.KeysMax)
	}
	for _, ref := range r.Refs {
		if i.kinds.Get(ref.Kind) == nil && !i.spaces[ref.Kind] {
			return msg.NotFound("unknown kind %q; kinds: %s", ref.Kind, i.names(false, ref.Kind)).AsRefusal()
		}
		if k := i.kinds.Get(ref.Kind); k != nil && k.kind.Remote != nil {
			return msg.ClosedKind(ref.Kind)
		}
		if err := msg.ValidKey(ref.Key); err != nil {
			return asError(err)
		}
	}
	return nil
}

// admitRelease returns an error if the target cannot have a lock.
func (i *Ingress) admitRelease(r *msg.Request) *msg.Error {
	if i.kinds.Get(r.Target.Kind) == nil && !i.spaces[r.Target.Kind] {
		return msg.NotFound("unknown kind or affinity %q; kinds: %s", r.Target.Kind, i.names(false, r.Target.Kind))
	}
	return CheckKey(r)
}

// eventNames lists the names of the events, for errors.
func (i *Ingress) eventNames(unknown string) string {
	names := make([]string, 0, len(i.events))
	for name := range i.events {
		names = append(names, name)
	}
	return joinSorted(names) + spelling.Suggest(unknown, names)
}
