package holdfast

import (
	"fmt"
	"reflect"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service"
)

// Machine declares a kind of state machine with key K and data S. A machine is always
// in a [State], and handles one [Message] after the other. Each message is one atomic
// step: changes, sent messages, timers and the new state commit together. The first
// message to a key creates the machine.
type Machine[K ~string, S any] struct{ objects[K] }

// NewMachine declares a kind of machine with string keys.
func NewMachine[S any](kind string, opts ...HandleOption) Machine[string, S] {
	return Machine[string, S]{objects[string]{newMachine(kind, position(), reflect.TypeFor[S](), opts)}}
}

// NewMachineIn declares a kind of machine in an affinity; see [NewEntityIn].
func NewMachineIn[S any, K ~string](in Affinity[K], kind string, opts ...HandleOption) Machine[K, S] {
	k := newMachine(kind, position(), reflect.TypeFor[S](), opts)
	k.PlaceIn(in.declaration)
	return Machine[K, S]{objects[K]{k}}
}

func newMachine(name, at string, state reflect.Type, opts []HandleOption) *service.Kind {
	k := newKind(name, at, state, opts)
	k.Form = msg.FormMachine
	return k
}

// Options returns the part that gives a machine its options. Initial makes the data of
// a new machine. Strict and OnCreate are for entities.
func (m Machine[K, S]) Options(o EntityOptions[S]) Part {
	return optionsPart(o, m.declaration, position())
}

// MachineState is the stored form of a machine.
type MachineState[S any] struct {
	Stack []string // names of its states, the present one last
	Data  S
}

// Inspect returns the committed state and the index of its last change, for operators
// and tests. The data is migrated as in [Entity.Inspect]. [ErrNotFound] if the machine does not exist.
func (m Machine[K, S]) Inspect(c *ClientContext, key K) (s MachineState[S], version uint64, err error) {
	stored, version, err := inspect(c, m.declaration, key)
	if err != nil {
		return s, 0, err
	}
	if s.Stack, err = m.declaration.DecodeMachine(stored, &s.Data); err != nil {
		err = fmt.Errorf("decode the state of %s/%s as %T: %w", m.declaration.Name, key, s, err)
	}
	return s, version, err
}

// State is a declared state of a machine with data S.
type State[S any] struct{ declaration *service.State }

// State declares a state.
func (m Machine[K, S]) State(name string, opts ...HandleOption) State[S] {
	d := &service.State{Contract: contractOf(opts), Kind: m.declaration, Name: name, At: position()}
	return State[S]{d.Declare()}
}

// Message is a declared message to a machine.
type Message[K ~string, S, In any] struct{ declaration *service.Handler }

// NewMessage declares a message of a machine. States react to it with Do, Defer or
// Ignore.
func NewMessage[In, S any, K ~string](m Machine[K, S], name string, opts ...HandleOption) Message[K, S, In] {
	return Message[K, S, In]{newHandler(m.declaration, msg.ModeUpdate, name, position(),
		reflect.TypeFor[In](), voidType, opts)}
}

// Reaction is a row of a state's table: to a message, an entry or an exit.
type Reaction[S any] struct{ reaction service.Reaction }

// Do reacts to the message with a function. Its error undoes the step; the message
// becomes a dead letter, and the machine handles the next one. With [Keep], the whole step
// happens, including its transition and raised messages.
func (g Message[K, S, In]) Do(fn func(m *MachineContext[S], in In) error) Reaction[S] {
	d := g.declaration
	return Reaction[S]{service.Reaction{Verb: service.Do, Message: d, At: position(), Unset: fn == nil,
		Act: func(m any, input msg.Payload) error {
			var in In
			if err := d.Input.Decode(input, &in); err != nil {
				return received(d.Input.Misfit(d.String(), input, err))
			}
			return fn(m.(*MachineContext[S]), in)
		}}}
}

// Defer keeps the message, durably, until the machine has changed its state. It is then
// handled before messages that arrived later.
func (g Message[K, S, In]) Defer() Reaction[S] {
	return Reaction[S]{service.Reaction{Verb: service.Defer, Message: g.declaration, At: position()}}
}

// Ignore drops the message.
func (g Message[K, S, In]) Ignore() Reaction[S] {
	return Reaction[S]{service.Reaction{Verb: service.Ignore, Message: g.declaration, At: position()}}
}

// Entry runs the function when a machine enters the state, also at first.
func Entry[S any](fn func(m *MachineContext[S]) error) Reaction[S] {
	return transitional(service.Entry, position(), fn)
}

// Exit runs the function when a machine leaves the state, also when it halts. The
// function may not ask for another transition.
func Exit[S any](fn func(m *MachineContext[S]) error) Reaction[S] {
	return transitional(service.Exit, position(), fn)
}

func transitional[S any](verb service.Verb, at string, fn func(m *MachineContext[S]) error) Reaction[S] {
	return Reaction[S]{service.Reaction{Verb: verb, At: at, Unset: fn == nil,
		Act: func(m any, _ msg.Payload) error { return fn(m.(*MachineContext[S])) }}}
}

// StateBinding is a state with its reactions.
type StateBinding[S any] struct{ binding service.BoundState }

// When gives the state its table of reactions. For a message without a row, the states
// below in the stack are tried (see [MachineContext.Push]); if none has one, the
// message becomes a dead letter.
func (s State[S]) When(reactions ...Reaction[S]) StateBinding[S] {
	b := service.BoundState{State: s.declaration, At: position()}
	for _, r := range reactions {
		b.Reactions = append(b.Reactions, r.reaction)
	}
	return StateBinding[S]{b}
}

// Handle binds the machine's states. New machines begin in the first one.
func (m Machine[K, S]) Handle(initial StateBinding[S], others ...StateBinding[S]) Part {
	b := &service.MachineBinding{Kind: m.declaration, At: position(), States: []service.BoundState{initial.binding}}
	for _, other := range others {
		b.States = append(b.States, other.binding)
	}
	b.New = func() (*service.MachineTurn, any, any) {
		m := &machineCall[S]{}
		m.ctx.machine, m.ctx.inner = &m.turn, &m.turn.Turn
		return &m.turn, &m.ctx, &m.ctx.Data
	}
	return part{b}
}

// machineCall is one step of a machine, in one piece of memory.
type machineCall[S any] struct {
	turn service.MachineTurn
	ctx  MachineContext[S]
}

// Send sends the message when the current turn commits, as [Update.Send] does.
func (g Message[K, S, In]) Send(s Sender, key K, in In, opts ...SendOption) {
	sendTo(s, g.declaration, string(key), &in, opts)
}

// Submit sends the message from outside. It is durable when Submit returns without an
// error.
func (g Message[K, S, In]) Submit(c *ClientContext, key K, in In, opts ...SendOption) error {
	_, err := submitTo(c, g.declaration, string(key), &in, opts)
	return err
}

// Raise makes the machine handle the message in the same step, after the reaction and
// its transition. If the new state defers it, the machine sends it to itself.
func (g Message[K, S, In]) Raise(m *MachineContext[S], in In) {
	r, err := g.declaration.Request(m.Key(), &in)
	m.machine.Raise(g.declaration, r, err)
}

// Remind sets a durable timer that sends the message to the machine itself. It replaces
// a reminder of the same name.
func (g Message[K, S, In]) Remind(m *MachineContext[S], name string, when Schedule, in In) {
	remind(m.inner, g.declaration, name, when, &in)
}

// To returns an address of the message.
func (g Message[K, S, In]) To(key K) Address[In] {
	return Address[In](addressOf(g.declaration, string(key)))
}

// MachineContext is the context of a reaction. Only the goroutine of the reaction may
// use it, until the reaction returns. A transition happens after that; a reaction may
// ask for one.
type MachineContext[S any] struct {
	sender
	Data S // stored at the end of the step

	machine *service.MachineTurn
}

func (m *MachineContext[S]) tail(r client.Request) *msg.Error {
	m.machine.Tail(r)
	return nil
}

// Goto leaves the present state for another.
func (m *MachineContext[S]) Goto(to State[S]) { m.machine.Goto(to.declaration) }

// Push enters a state above the present one, which the machine does not leave.
func (m *MachineContext[S]) Push(to State[S]) { m.machine.Push(to.declaration) }

// Pop leaves the present state for the one below, which is not entered again.
func (m *MachineContext[S]) Pop() { m.machine.Pop() }

// Halt leaves all states and deletes the machine with its data and reminders. Deferred
// and later messages create a new one. The step fails if a raised message is still waiting,
// because no state is left to handle it.
func (m *MachineContext[S]) Halt() { m.machine.Halt() }

// CancelReminder removes a reminder of the machine, also if it has fired and its
// message is deferred.
func (m *MachineContext[S]) CancelReminder(name string) { m.inner.CancelReminder(name) }

// Transition returns the transition that the reaction has requested so far, for tests:
// goto, push, pop or halt, and the name of the state.
func (m *MachineContext[S]) Transition() (verb, state string) { return m.machine.Transition() }

// Raised returns the messages that the reaction has raised so far, for tests.
func (m *MachineContext[S]) Raised() []client.Request { return m.machine.Raised() }
