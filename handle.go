package holdfast

import (
	"reflect"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service"
)

// Update is a declared handler that may change the state of an entity.
type Update[K ~string, S, In, Out any] struct{ declaration *service.Handler }

// NewUpdate declares an update. Bind it with Handle.
func NewUpdate[In, Out, S any, K ~string](e Entity[K, S], name string, opts ...HandleOption) Update[K, S, In, Out] {
	return Update[K, S, In, Out]{newHandler(e.declaration, msg.ModeUpdate, name, position(),
		reflect.TypeFor[In](), reflect.TypeFor[Out](), opts)}
}

// Handle binds the function. Its error goes to the caller and undoes the turn; see
// [Keep] and [NewError]. A panic is [ErrPanic] at the caller, and undoes the turn.
func (u Update[K, S, In, Out]) Handle(fn func(ctx *UpdateContext[S], in In) (Out, error)) Part {
	return part{&service.Binding{Handler: u.declaration, At: position(), Unset: fn == nil, New: callsOf(fn)}}
}

// Call runs the update and waits for its result, which is then durable. After a lost
// reply the client repeats the request, and the server runs it once. [Error] lists the
// errors; if the context ends first, the update may still run.
func (u Update[K, S, In, Out]) Call(c Caller, key K, in In, opts ...CallOption) (out Out, err error) {
	return requestValue[Out](c, u.declaration, client.Call, string(key), in, opts)
}

// Start makes a call in a workflow and returns at once.
func (u Update[K, S, In, Out]) Start(ctx *WorkflowContext, key K, in In, opts ...CallOption) *Future[Out] {
	return &Future[Out]{step: start(ctx, u.declaration, client.Call, string(key), &in, opts)}
}

// Send sends a message when the current turn commits, and not at all if it does not.
// The update then runs exactly once. A message that cannot be sent fails the turn.
func (u Update[K, S, In, Out]) Send(s Sender, key K, in In, opts ...SendOption) {
	sendTo(s, u.declaration, string(key), &in, opts)
}

func sendTo(s Sender, h *service.Handler, key string, input any, opts []SendOption) {
	r, err := h.Request(key, input)
	send(s, r, err, opts)
}

// Submit sends a request from outside and does not wait for its result. The request
// is durable when Submit returns without an error, and then runs exactly once.
func (u Update[K, S, In, Out]) Submit(c *ClientContext, key K, in In, opts ...SendOption) (Invocation[Out], error) {
	id, err := submitTo(c, u.declaration, string(key), &in, opts)
	return Invocation[Out]{ID: id, output: &u.declaration.Output, refusal: c.storedRefusalOfSubmit(opts)}, err
}

// Tail ends the current handler and lets this update reply to its caller. The handler
// must return the result as it is: return u.Tail(ctx, key, in).
func (u Update[K, S, In, Out]) Tail(s Sender, key K, in In) (out Out, err error) {
	return out, tailTo(s, u.declaration, string(key), &in)
}

func tailTo(s Sender, h *service.Handler, key string, input any) error {
	r, err := h.Request(key, judged(s, input))
	return tail(s, r, err)
}

// Remind sets a durable timer that sends the message to the entity itself. It replaces
// a reminder of the same name.
func (u Update[K, S, In, Out]) Remind(ctx *UpdateContext[S], name string, when Schedule, in In) {
	remind(ctx.inner, u.declaration, name, when, &in)
}

func remind(t *service.Turn, h *service.Handler, name string, when Schedule, input any) {
	r, err := h.Request("", input)
	t.Remind(h, name, untyped(when), r, err)
}

// To returns an address of the update.
func (u Update[K, S, In, Out]) To(key K) Address[In] {
	return Address[In](addressOf(u.declaration, string(key)))
}

// Read is a declared handler that may not change anything.
type Read[K ~string, S, In, Out any] struct{ declaration *service.Handler }

// NewRead declares a read. Bind it with Handle.
func NewRead[In, Out, S any, K ~string](e Entity[K, S], name string, opts ...HandleOption) Read[K, S, In, Out] {
	return Read[K, S, In, Out]{newHandler(e.declaration, msg.ModeRead, name, position(),
		reflect.TypeFor[In](), reflect.TypeFor[Out](), opts)}
}

// Handle binds the function. It cannot change the state; see [ReadContext].
func (r Read[K, S, In, Out]) Handle(fn func(ctx *ReadContext[S], in In) (Out, error)) Part {
	return part{&service.Binding{Handler: r.declaration, At: position(), Unset: fn == nil, New: callsOf(fn)}}
}

// Call runs the read and waits for its result. It sees all updates that have been answered,
// but a client's read does not wait for queued ones. The state that the result depends on is durable.
func (r Read[K, S, In, Out]) Call(c Caller, key K, in In, opts ...CallOption) (out Out, err error) {
	return requestValue[Out](c, r.declaration, client.Call, string(key), in, opts)
}

// Start makes a call in a workflow and returns at once.
func (r Read[K, S, In, Out]) Start(ctx *WorkflowContext, key K, in In, opts ...CallOption) *Future[Out] {
	return &Future[Out]{step: start(ctx, r.declaration, client.Call, string(key), &in, opts)}
}

// Peek runs the read on the last committed state. It waits for no lock or
// event, so the result may be older than that of Call. In a workflow it is Call.
func (r Read[K, S, In, Out]) Peek(c Caller, key K, in In, opts ...CallOption) (out Out, err error) {
	return requestValue[Out](c, r.declaration, client.Peek, string(key), in, opts)
}

// Address is a typed destination that can be stored and sent. Its owner can send an
// In, as JSON, without knowing the handler.
type Address[In any] struct {
	Kind, Key, Handler string
	Affinity           string `json:",omitempty"` // of the kind, if it declares one
}

// address has the fields of every Address.
type address Address[Void]

//go:noinline
func addressOf(h *service.Handler, key string) address {
	return address{Kind: h.Kind.Name, Key: key, Handler: h.Name, Affinity: h.Kind.AffinityName()}
}

// Send sends a message to the address, as [Update.Send] does.
func (a Address[In]) Send(s Sender, in In, opts ...SendOption) {
	address(a).send(s, &in, opts)
}

func (a address) send(s Sender, input any, opts []SendOption) {
	s.checkAddress(a.Kind)
	shape := shapeAt(input)
	payload, err := shape.Encode(input)
	r := client.Request{Kind: a.Kind, Affinity: a.Affinity, Key: a.Key, Handler: a.Handler, Body: payload.Body}
	send(s, r, err, opts)
}

// NoResult adapts a handler without a result.
func NoResult[C, In any](fn func(ctx C, in In) error) func(C, In) (Void, error) {
	return func(ctx C, in In) (Void, error) { return None, fn(ctx, in) }
}

// NoInput adapts a handler without an input.
func NoInput[C, Out any](fn func(ctx C) (Out, error)) func(C, Void) (Out, error) {
	return func(ctx C, _ Void) (Out, error) { return fn(ctx) }
}

// Plain adapts a handler with neither input nor result.
func Plain[C any](fn func(ctx C) error) func(C, Void) (Void, error) {
	return func(ctx C, _ Void) (Void, error) { return None, fn(ctx) }
}
