package service

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service/entries"
	"github.com/holdfast-io/holdfast/internal/program/workflow/attempt"
)

// Call is the typed half of a turn: a handler's function with its context, input and
// output. The methods but Invoke return pointers.
type Call interface {
	Input() any
	Output() any
	State() any
	// Invoke calls the function. Its error is that of the function.
	Invoke() error
}

// phase is the part of a turn that runs. It decides how a panic counts.
type phase uint8

const (
	phaseInput phase = iota
	phaseState
	phaseHandler
	phaseOutcome
)

// Turn is one input for one entity. The context, maps and lists of the handler share
// it. Its exported methods panic once the handler has returned.
type Turn struct {
	context  context.Context
	turn     *msg.Turn
	handler  *boundHandler
	call     Call // nil in a machine
	outcome  msg.Outcome
	root     msg.Payload
	fields   []entries.Bound
	failure  error  // why the turn cannot commit
	fault    string // why the turn could not run
	phase    phase
	complete bool        // the outcome is final
	encoding bool        // the root is being encoded: maps and lists stay out of it
	partial  bool        // the stored root may have members that its type does not know
	ended    atomic.Bool // the handler has returned

	afterUpdate bool     // of an index: the root is the result of an update, and the fields are those before it
	reading     *reading // nil if the stored root could be decoded at once
}

// steps are the parts of a turn in which machines differ from entities.
type steps interface {
	decodeInput() error
	loadState() error
	invoke() error
	encodeOutput() (msg.Payload, error)
	storeState() error
}

var _ steps = (*Turn)(nil)

func (t *Turn) decodeInput() error {
	input, payload := &t.handler.declaration.Input, &t.turn.Message.Payload
	if input.Void && input.Flat && len(payload.Body) == 0 {
		return nil
	}
	return input.Decode(*payload, t.call.Input())
}

func (t *Turn) loadState() error { return t.handler.state.load(t, t.call.State()) }

func (t *Turn) invoke() error { return t.call.Invoke() }

func (t *Turn) encodeOutput() (msg.Payload, error) {
	return t.handler.declaration.Output.Encode(t.call.Output())
}

// storeState keeps nothing of a read, which has worked on a copy.
func (t *Turn) storeState() error {
	if t.readOnly() {
		return nil
	}
	return t.handler.state.store(t, t.call.State())
}

// prepare sets the input and the handler of the turn.
func (t *Turn) prepare(ctx context.Context, h *boundHandler, turn *msg.Turn) {
	t.handler, t.context, t.turn = h, ctx, turn
	t.outcome.Run = turn.Run
}

// live returns t, and panics if its handler has returned.
func (t *Turn) live() *Turn {
	if t == nil {
		panic("holdfast: the context is not from a turn; run handlers in tests with holdfasttest.Turn")
	}
	if t.ended.Load() {
		panic("holdfast: context of " + t.name() + " used after the handler returned")
	}
	return t
}

func (t *Turn) name() string { return t.handler.name }

func (t *Turn) readOnly() bool { return t.handler.declaration.Mode == msg.ModeRead }

// Fail makes the turn fail, also if its handler succeeds. The first reason counts.
func (t *Turn) Fail(err error) {
	if t.live(); t.failure == nil {
		t.failure = err
	}
}

// Key returns the key of the entity.
func (t *Turn) Key() string { return t.live().turn.Message.Target.Key }

// Now returns the time of the turn.
func (t *Turn) Now() time.Time { return t.live().turn.Now.Std() }

// Header returns a header of the request, or "". Case does not matter.
func (t *Turn) Header(name string) string {
	for _, h := range t.live().turn.Message.Headers {
		if strings.EqualFold(h.Name, name) {
			return h.Value
		}
	}
	return ""
}

// Caller returns the name of the client that has logged in, or "".
func (t *Turn) Caller() string { return t.live().turn.Message.Marks.Caller() }

// Context returns the context of the turn, with the values of interceptors.
func (t *Turn) Context() context.Context { return t.live().context }

// NewID returns an id that no other call returns.
func (t *Turn) NewID() string { return program.NewID(t.live().context) }

// Info describes a run of a handler or an attempt of an activity to interceptors.
type Info struct {
	ID      string // "": the invocation has no id
	Target  msg.Ref
	Handler string
	Attempt int               // from 1
	Header  map[string]string // by name in lower case
	Caller  string
}

// Info describes the turn.
func (t *Turn) Info() Info {
	m := t.live().turn.Message
	info := Info{
		Target: m.Target, Handler: t.handler.declaration.Name,
		Attempt: int(t.turn.Attempt), Header: headerMap(m.Headers), Caller: m.Marks.Caller(),
	}
	if !m.Invocation.IsZero() {
		info.ID = m.Invocation.String()
	}
	return info
}

// Send adds a message to the outcome. A start without an id gets a new one, or that of its
// idempotency key.
func (t *Turn) Send(r client.Request) {
	if r.Operation == client.Start && r.Key == "" {
		if r.Key = t.NewID(); r.IdempotencyKey != "" {
			r.Key = client.RunID(r.Kind, r.IdempotencyKey)
		}
	}
	if err := CheckGuarantees(&r, true); err != nil {
		t.Fail(err)
		return
	}
	out, err := outgoing(t.live().turn.Now, r)
	if err != nil {
		t.Fail(fmt.Errorf("send to %s/%s %s: %w", r.Kind, r.Key, r.Handler, err))
		return
	}
	if out.Kind == msg.MessageSignal && len(t.handler.carried) > 0 {
		out.StartsRun = t.handler.program.startsRun(r.Kind, r.Handler)
	}
	t.outcome.Sends = append(t.outcome.Sends, out)
}

// Sent returns the messages of the turn so far.
func (t *Turn) Sent() []client.Request {
	t.live()
	list := make([]client.Request, 0, len(t.outcome.Sends))
	for i := range t.outcome.Sends {
		list = append(list, requestOf(&t.outcome.Sends[i]))
	}
	return list
}

// Tail sets the message whose handler replies to the caller of this turn.
func (t *Turn) Tail(r client.Request) {
	out, err := outgoing(t.live().turn.Now, r)
	switch {
	case err != nil:
		t.Fail(fmt.Errorf("tail call of %s/%s %s: %w", r.Kind, r.Key, r.Handler, err))
	case t.outcome.Tail != nil:
		t.Fail(fmt.Errorf("Tail was used twice; use it once, as in: return %s.Tail(ctx, key, in)", r.Handler))
	default:
		t.outcome.Tail = &out
	}
}

// Delete removes the entity when the turn commits.
func (t *Turn) Delete() { t.live().outcome.Delete = true }

// run takes the turn through its phases and always returns an outcome, except where
// user code ends the goroutine: then run does not return, and its caller notices in a
// deferred call (see program.Program).
func (t *Turn) run(steps steps) (outcome *msg.Outcome) {
	outcome = &t.outcome // the result of a recovered panic, too
	defer t.finish()
	if err := steps.decodeInput(); err != nil {
		input := &t.handler.declaration.Input
		t.reject(input.Misfit(t.name(), t.turn.Message.Payload, err))
		return outcome
	}
	t.phase = phaseState
	if err := steps.loadState(); err != nil {
		t.setFault(err.Error())
		return outcome
	}
	t.phase = phaseHandler
	err := t.intercept(steps)
	t.phase = phaseOutcome
	t.conclude(steps, err)
	t.complete = true
	return outcome
}

// reject makes the outcome an error and nothing else.
func (t *Turn) reject(e *msg.Error) {
	t.outcome, t.complete = msg.Outcome{Run: t.turn.Run, Err: e}, true
}

// setFault makes the outcome a fault: the turn has no effect, and its message waits.
func (t *Turn) setFault(reason string) {
	t.outcome, t.complete = msg.Outcome{Run: t.turn.Run, Fault: reason}, true
}

// finish ends the turn, and turns a panic into an outcome.
func (t *Turn) finish() {
	defer t.ended.Store(true)
	if t.complete {
		return
	}
	cause := "runtime.Goexit: the handler ended its goroutine"
	if p := recover(); p != nil {
		cause = panicText(p)
	}
	if f, ok := t.turn.State.Fields.(interface{ Failure() error }); ok && f.Failure() != nil { // no bug of the handler
		t.fault = cause
	}
	if t.fault != "" {
		t.setFault(t.fault)
		return
	}

	stack := attempt.PanicStack()
	if t.phase == phaseState {
		t.setFault(t.stateFault(fmt.Errorf("panic: %s", stack.Locate(cause))))
	} else {
		t.reject(msg.Errorf(msg.CodePanic, "panic in %s: %s", t.name(), stack.Locate(cause)))
		t.outcome.Panicked = true
	}
	program.Logger(t.context).ErrorContext(t.context, "handler panicked",
		"kind", t.turn.Message.Target.Kind, "key", t.turn.Message.Target.Key,
		"handler", t.handler.declaration.Name, "invocation", t.turn.Message.Invocation.String(),
		"attempt", t.turn.Attempt, "panic", cause, "stack", stack)
}

// locatedPanic returns the text of a panic's value with its place. Only a deferred function may call it.
func locatedPanic(p any) string { return attempt.PanicStack().Locate(panicText(p)) }

// panicText returns the text of a panic's value, which may panic when it is printed.
func panicText(p any) (text string) {
	if err, ok := p.(error); ok {
		return ErrorText(err)
	}
	defer func() {
		if recover() != nil {
			text = fmt.Sprintf("a value of type %T that cannot be printed", p)
		}
	}()
	return fmt.Sprint(p)
}

// stateFault returns the fault of a stored state that cannot be used.
func (t *Turn) stateFault(err error) string {
	stored := &t.turn.State
	return fmt.Sprintf("state of %v (version %d, %d bytes) cannot be read by code of version %d: %v",
		t.turn.Message.Target, stored.StateVersion, len(stored.Root.Body), t.handler.state.options.Version, err)
}

// conclude makes the outcome from the error of the handler.
func (t *Turn) conclude(steps steps, err error) {
	if t.fault != "" {
		t.setFault(t.fault)
		return
	}
	if t.failure != nil {
		t.rejectFailed(t.failure)
		return
	}
	_, keep := errors.AsType[*Kept](err)
	keep = keep && t.turn.Mode != msg.ModeEvent // an event that one entity refuses changes none
	switch tail := t.outcome.Tail; {
	case tail != nil && err == ErrTailed:
		err = nil
	case tail != nil && (err == nil || keep || errors.Is(err, ErrTailed)):
		t.rejectFailed(fmt.Errorf("the result of Tail was not returned as it is; write: return %s.Tail(ctx, key, in)", tail.Handler))
		return
	case err != nil && !keep:
		t.reject(t.handler.errors.Encode(err))
		return
	case err != nil:
		t.outcome.Err, t.outcome.Keep = t.handler.errors.Encode(err), true
	}
	if err := t.encode(steps); err != nil {
		t.rejectFailed(err)
	}
}

// encode writes output and state into the outcome.
func (t *Turn) encode(steps steps) error {
	o := &t.outcome
	if o.Err == nil && o.Tail == nil {
		output, err := steps.encodeOutput()
		if err != nil {
			return fmt.Errorf("encode the output, a %v: %w", t.handler.declaration.Output.TypeName(), err)
		}
		o.Output = output
	}
	if o.Delete {
		o.Changes, o.Remind, o.Forget = nil, nil, nil
		return nil
	}
	if err := steps.storeState(); err != nil {
		return fmt.Errorf("encode the state: %w", err)
	}
	return nil
}

func (t *Turn) rejectFailed(err error) {
	t.reject(msg.Errorf(msg.CodeFailed, "%s: %v", t.name(), err))
}
