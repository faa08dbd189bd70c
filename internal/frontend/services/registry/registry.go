package registry

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// TableBytesMax bounds the registry, which each node reads whole after a change. A handler takes about 70 bytes.
const TableBytesMax = 4 << 20

// The handlers. Their input is a Change, their output a Changed.
const (
	HandlerRegister = "register"
	HandlerRemove   = "remove"
)

var ref = invoke.Registry()

// Change is a registration, or the removal of ID.
type Change struct {
	Deployment *Deployment `json:"deployment,omitempty"`
	Force      bool        `json:"force,omitempty"`
	ID         string      `json:"id,omitempty"`
}

// Changed is the result of a Change.
type Changed struct {
	ID      string `json:"id"`
	Existed bool   `json:"existed"`
}

// Kind describes the registry.
func Kind() msg.Kind {
	return msg.Kind{Name: invoke.RegistryKind, Form: msg.FormEntity, Prompt: true, StateBytesMax: TableBytesMax,
		Handlers: []msg.Handler{{Name: invoke.RegistryLimit, Mode: msg.ModeUpdate}, {Name: invoke.RegistryLimits, Mode: msg.ModeRead},
			{Name: HandlerRegister, Mode: msg.ModeUpdate}, {Name: HandlerRemove, Mode: msg.ModeUpdate}}}
}

// Turn runs a handler of the registry. It never deletes the root, because followers need growing versions.
func Turn(t *msg.Turn) *msg.Outcome {
	return program.RunOwn(t, func(o *msg.Outcome) error {
		old, err := tableOf(&t.State)
		if err != nil {
			return err
		}
		if name := t.Message.Handler; name == invoke.RegistryLimit || name == invoke.RegistryLimits {
			return old.serveLimits(t, o)
		}

		var c Change
		if err := json.Unmarshal(t.Message.Payload.Body, &c); err != nil {
			return err
		}
		next, changed, refused := old.With(c)
		o.Err = refused
		if refused != nil {
			return nil //nolint:nilerr // the outcome has the refusal
		}

		o.Output = payloadOf(changed)
		if next == old {
			return nil
		}

		o.Root = new(payloadOf(next))
		o.Exempt = c.Deployment == nil
		if len(o.Root.Body) > TableBytesMax {
			o.Err = msg.Errorf(msg.CodePayloadTooLarge, "the deployments would have more than %d bytes: remove old ones", TableBytesMax)
		}
		return nil
	})
}

// With returns the table after a change. An address keeps its id.
func (t *Table) With(c Change) (*Table, Changed, *msg.Error) {
	list := slices.Clone(t.Deployments)
	if c.Deployment == nil {
		if at := slices.IndexFunc(list, func(d *Deployment) bool { return d.ID == c.ID }); at >= 0 {
			return &Table{slices.Delete(list, at, at+1), t.Limits}, Changed{c.ID, true}, nil
		}
		return nil, Changed{}, msg.NotFound("deployment %.100q is not registered: see holdfast service list", c.ID)
	}
	d := *c.Deployment
	at := slices.IndexFunc(list, func(old *Deployment) bool { return old.URI == d.URI })
	if at < 0 {
		return &Table{append(list, &d), t.Limits}, Changed{d.ID, false}, nil
	}
	switch old := list[at]; {
	case c.Force:
		d.ID = old.ID
		return &Table{append(slices.Delete(list, at, at+1), &d), t.Limits}, Changed{d.ID, true}, nil
	case old.hasServicesOf(&d) && maps.Equal(old.Headers, d.Headers) &&
		old.HTTP1 == d.HTTP1 && old.Streams == d.Streams && old.Protocol == d.Protocol:
		return t, Changed{old.ID, true}, nil
	}
	return nil, Changed{}, msg.Errorf(msg.CodeConflict,
		"%s is registered with other services or settings: use a new address, or force, which may break its running invocations", d.URI)
}

// hasServicesOf reports whether two deployments have the same services, as far as the stored one has their options.
func (d *Deployment) hasServicesOf(other *Deployment) bool {
	same := func(stored, found *Handler) bool {
		known := *found
		if !d.Complete || !other.Complete {
			known.Contract = stored.Contract
		}
		if stored.KillBy == "" || known.KillBy == "" {
			known.KillBy = stored.KillBy
		}
		return reflect.DeepEqual(stored, &known)
	}
	return maps.EqualFunc(d.Services, other.Services, func(a, b map[string]*Handler) bool { return maps.EqualFunc(a, b, same) })
}

func tableOf(s *msg.Snapshot) (*Table, error) {
	t := new(Table)
	if s == nil || len(s.Root.Body) == 0 {
		return t, nil
	}
	return t, json.Unmarshal(s.Root.Body, t)
}

func payloadOf(v any) msg.Payload {
	body, _ := json.Marshal(v) // the values of this package have come from JSON
	return msg.Payload{Body: body}
}
