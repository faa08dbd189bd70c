package service

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"sync"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/plain"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/entries"
	"github.com/holdfast-io/holdfast/internal/program/service/form"
	"github.com/holdfast-io/holdfast/internal/program/service/loss"
	"github.com/holdfast-io/holdfast/internal/program/service/members"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
)

// Contract has the options of a declaration.
type Contract struct {
	Doc     string
	Codec   shape.Codec // nil: JSON
	Aliases []string    // former names
	Drops   []string    // stored fields that may be forgotten
	Varies  []string    // parts of the input that a replay does not compare; see value.Mask
	Creates bool        // the update creates entities of a Strict kind

	StartsRun bool // the signal starts a run if its id has no open one

	// PlainJSON accepts the losses of encoding/json. Codec is then nil, because the values have the usual bytes.
	PlainJSON bool
}

func (c *Contract) encoding() form.Encoding {
	switch {
	case c.Codec != nil:
		return form.OwnCodec
	case c.PlainJSON:
		return form.PlainJSON
	}
	return form.CheckedJSON
}

// Affinity is a declared key space.
type Affinity struct{ Name, At string }

// Kind is a declared entity, machine or workflow. Handles share it by pointer.
type Kind struct {
	Contract
	Name     string
	Form     msg.Form
	At       string    // file:line of the declaration
	Affinity *Affinity // nil: the kind has a key space of its own

	// Of the type of the state; nil for a workflow, and if no constructor made
	// the declaration.
	state   reflect.Type
	plan    *form.Plan
	plain   *plain.Plan   // the fast path for JSON; nil: there is none
	loss    *loss.Plan    // nil: the kind has a codec
	members *members.Form // nil: the type knows all members
	fieldOf FieldOf

	message bool // a shape.MessageCodec writes the state; see adoptMessage
	adopted sync.Once

	mu       sync.Mutex
	handlers []*Handler
	states   []*State    // of a machine
	progress []*Progress // of a workflow

	attributes []*Attribute // of a workflow
}

// FieldOf returns the untyped half of a field that is a Map or a List. The pointer
// is to the field.
type FieldOf func(pointer any) (f entries.Field, ok bool)

// Element is a form.Stored.
func (of FieldOf) Element(t reflect.Type) (element reflect.Type, list, ok bool) {
	field, ok := of(reflect.New(t).Interface())
	return field.Element, field.List != nil, ok
}

// NewKind declares a kind whose state has type t.
func NewKind(c Contract, name, at string, t reflect.Type, fieldOf FieldOf) *Kind {
	k := &Kind{
		Contract: c, Name: name, At: at, state: t, fieldOf: fieldOf,
		plan: form.PlanState(t, c.encoding(), fieldOf.Element), plain: plain.PlanOf(t),
	}
	if k.plan.View != nil {
		k.plain = plain.PlanOf(k.plan.View)
	}
	if c.Codec == nil {
		k.loss = loss.Of(cmp.Or(k.plan.View, t))
		k.members = members.Of(t, fieldOf.Element)
	}
	k.applyDrops()
	return k
}

func (k *Kind) applyDrops() {
	for _, path := range k.Drops {
		if err := k.members.Drop(path); err != nil && members.Open(k.state, k.fieldOf.Element).Drop(path) != nil {
			k.plan.Problems = append(k.plan.Problems, fmt.Sprintf("%v: Drops(%q): %v", k.state, path, err))
		}
	}
}

// PlaceIn puts the kind into an affinity.
func (k *Kind) PlaceIn(a *Affinity) {
	if k.Affinity = a; a == nil { // the zero Affinity: Validate refuses its empty name
		k.Affinity = &Affinity{At: k.At}
	}
}

// AffinityName returns the name of the key space, or "" if the kind has one of its
// own.
func (k *Kind) AffinityName() string {
	if k.Affinity == nil {
		return ""
	}
	return k.Affinity.Name
}

// declared returns the handlers of the kind in the order of their declaration.
func (k *Kind) declared() []*Handler {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.handlers)
}

// Handler is a declared handler of a kind.
type Handler struct {
	Contract
	Kind   *Kind
	Name   string
	At     string
	Mode   msg.Mode
	Input  shape.Shape
	Output shape.Shape

	Replies bool // see msg.Handler
}

// Declare adds the handler to its kind.
func (h *Handler) Declare() *Handler {
	if h.Kind == nil { // of a handle that is a zero value: Validate reports it
		h.Kind = &Kind{At: h.At}
	}
	h.Kind.mu.Lock()
	defer h.Kind.mu.Unlock()
	h.Kind.handlers = append(h.Kind.handlers, h)
	return h
}

// String returns kind and name.
func (h *Handler) String() string {
	if h.Mode == msg.ModeWorkflow {
		return h.Kind.Name
	}
	if h.Kind.isAny() {
		return h.Name
	}
	return h.Kind.Name + "/" + h.Name
}

// isAny reports whether the kind stands for any other: holdfasttest runs a function
// without a declaration.
func (k *Kind) isAny() bool { return k.Name == "" }

// word returns the word for the handler's mode.
func (h *Handler) word() string {
	if h.Kind.Form == msg.FormMachine {
		return "message"
	}
	if h.Replies {
		return "request"
	}
	return [...]string{msg.ModeUpdate: "update", msg.ModeRead: "read", msg.ModeWorkflow: "workflow",
		msg.ModeSignal: "signal", msg.ModeQuery: "query", msg.ModeEvent: "event"}[h.Mode]
}

// Request returns a request to the handler. The error reports an input that cannot
// be encoded; the request is then good for its target only, unless that is a *loss.Error.
func (h *Handler) Request(key string, input any) (r client.Request, err error) {
	payload, err := h.EncodeInput(input)
	h.RequestInto(&r, key, payload)
	return r, err
}

// EncodeInput returns the payload and the error of Request.
func (h *Handler) EncodeInput(input any) (msg.Payload, error) {
	if h.Input.Void {
		return msg.Payload{}, nil
	}
	payload, err := h.Input.Encode(input)
	if err != nil {
		err = fmt.Errorf("encode the input of %v, a %v: %w", h, h.Input.TypeName(), err)
	}
	return payload, err
}

// RequestInto fills an empty request to the handler.
func (h *Handler) RequestInto(r *client.Request, key string, input msg.Payload) {
	r.Kind, r.Affinity, r.Key, r.Handler = h.Kind.Name, h.Kind.AffinityName(), key, h.Name
	r.Body, r.ContentType = input.Body, input.ContentType
}

// LocalConn is a connection to a server in the same process.
type LocalConn interface {
	// CallHandler is Invoke for a call or a peek without options. The input is from EncodeInput, and
	// the output is only for DecodeReply, so bodies of flat types need no checks and no copies.
	CallHandler(ctx context.Context, h *Handler, operation msg.Operation, key string, input msg.Payload) ([]byte, error)
}

// DecodeReply stores the body of a reply at output.
func (h *Handler) DecodeReply(body []byte, output any) error {
	if h.Output.Void {
		return nil
	}
	payload := msg.Payload{Body: body}
	if h.Output.Codec != nil {
		payload.ContentType = h.Output.Codec.ContentType()
	}
	if err := h.Output.DecodeReply(payload, output); err != nil {
		return fmt.Errorf("decode the reply of %v as %v: %w", h, h.Output.Value, err)
	}
	return nil
}

// State is a declared state of a machine.
type State struct {
	Contract
	Kind *Kind
	Name string
	At   string
}

// Declare adds the state to its machine.
func (s *State) Declare() *State {
	if s.Kind == nil { // the zero Machine: Validate reports it
		s.Kind = &Kind{Form: msg.FormMachine}
	}
	s.Kind.mu.Lock()
	defer s.Kind.mu.Unlock()
	s.Kind.states = append(s.Kind.states, s)
	return s
}
