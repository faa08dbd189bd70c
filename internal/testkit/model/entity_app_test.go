//go:build integration

package model

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/model/exact"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the program whose entities and machines interpret the statements of a case.

// order is the input of a handler: the line of the node with its statements. The handler records the amount,
// which equals the line.
type order struct{ Line, Amount int }

// renamedOrder is order after a careless change.
type renamedOrder struct{ Line, Sum int }

// mendedOrder reads both.
type mendedOrder struct{ Line, Amount, Sum int }

type input interface {
	order | renamedOrder | mendedOrder
	plain() order
}

func (o order) plain() order        { return o }
func (o renamedOrder) plain() order { return order{o.Line, o.Sum} }
func (o mendedOrder) plain() order  { return order{o.Line, o.Amount + o.Sum} }

func inputOf[In input](n *script.Node) (in In) {
	switch in := any(&in).(type) {
	case *order:
		*in = order{n.Line, n.Line}
	case *renamedOrder:
		*in = renamedOrder{n.Line, n.Line}
	case *mendedOrder:
		*in = mendedOrder{Line: n.Line, Amount: n.Line}
	}
	return in
}

// release describes the code of a deployment.
type release struct {
	migrations []*script.Node // the deployments that have raised the version
	lazy       bool           // it has MigrateEntry
	deaf       bool
	layout     string
	ttl        time.Duration // 0 means that of the case
}

// entityProgram is an entityApp without its types.
type entityProgram interface {
	app(of *site) *holdfast.App
	request(c *holdfast.ClientContext, n *script.Node) (string, error)
	body(n *script.Node) any
	jostle(c *holdfast.ClientContext, key string)
}

func (r release) program(s *entitySite) entityProgram {
	switch r.layout {
	case "plain":
		return newEntityApp[plainState, order](s, r)
	case "keyed":
		return newEntityApp[keyedState, order](s, r)
	case "state":
		return newEntityApp[renamedState, order](s, r)
	case "input":
		return newEntityApp[usualState, renamedOrder](s, r)
	case "mended":
		return newEntityApp[usualState, mendedOrder](s, r)
	}
	return newEntityApp[usualState, order](s, r)
}

type entityKind[S, In any] struct {
	holdfast.Entity[string, S]
	update, create holdfast.Update[string, S, In, int]
	read           holdfast.Read[string, S, holdfast.Void, string]
}

type entityApp[S any, In input, P viewable[S]] struct {
	release
	site *entitySite

	kinds    map[string]*entityKind[S, In]
	bot      holdfast.Machine[string, S]
	states   []holdfast.State[S]
	messages map[string]holdfast.Message[string, S, In]

	crowd holdfast.Update[string, S, holdfast.Void, holdfast.Void]
	event holdfast.Event[In]
	hold  holdfast.Workflow[order, holdfast.Void]
	rate  holdfast.Activity[holdfast.Void, int]
}

func newEntityApp[S any, In input, P viewable[S]](s *entitySite, r release) *entityApp[S, In, P] {
	a := &entityApp[S, In, P]{release: r, site: s, kinds: map[string]*entityKind[S, In]{}, messages: map[string]holdfast.Message[string, S, In]{}}
	place := holdfast.NewAffinity[string]("place")
	for _, name := range []string{"box", "tag"} {
		k := &entityKind[S, In]{Entity: holdfast.NewEntity[S](name)}
		if s.root.Has("affinity") {
			k.Entity = holdfast.NewEntityIn[S](place, name)
		}
		k.update = holdfast.NewUpdate[In, int](k.Entity, "update")
		k.create = holdfast.NewUpdate[In, int](k.Entity, "create", a.creating(name)...)
		k.read = holdfast.NewRead[holdfast.Void, string](k.Entity, "read")
		a.kinds[name] = k
	}
	a.crowd = holdfast.NewUpdate[holdfast.Void, holdfast.Void](a.kinds["box"].Entity, "crowd")
	a.bot = holdfast.NewMachine[S]("bot")
	for state := range script.States + 1 { // the last one is never entered: Validate wants a state that handles each message
		a.states = append(a.states, a.bot.State(fmt.Sprint(state)))
	}
	for message := range script.Messages {
		name := fmt.Sprint("m", message)
		a.messages[name] = holdfast.NewMessage[In](a.bot, name)
	}
	a.event = holdfast.NewEvent("event", func(in In) []holdfast.Ref { return a.refs(s.lines[in.plain().Line].List("keys")) })
	a.hold = holdfast.NewWorkflow[order, holdfast.Void]("hold")
	a.rate = holdfast.NewActivity[holdfast.Void, int]("rate")
	return a
}

func (a *entityApp[S, In, P]) creating(kind string) []holdfast.HandleOption {
	if kind == "tag" && a.site.root.Has("strict") {
		return []holdfast.HandleOption{holdfast.Creates()}
	}
	return nil
}

func (a *entityApp[S, In, P]) refs(targets []string) (refs []holdfast.Ref) {
	for _, target := range targets {
		kind, key, _ := strings.Cut(target, "/")
		refs = append(refs, a.kinds[kind].Ref(key))
	}
	return refs
}

func (a *entityApp[S, In, P]) body(n *script.Node) any { return inputOf[In](n) }

// app returns the application of one side of the case.
func (a *entityApp[S, In, P]) app(of *site) *holdfast.App {
	near := holdfast.Parts{a.entityParts("box"), a.boxParts()}
	far := holdfast.Parts{a.entityParts("tag"), a.bot.Handle(a.table(0), a.table(1), a.table(2), a.table(3)), a.bot.Options(a.options("bot"))}
	switch {
	case of.other == nil:
		return holdfast.NewApp("model", near, far)
	case of == a.site.site:
		return holdfast.NewApp("near", near, of.remote(a.kinds["tag"].Entity, a.bot))
	}
	return holdfast.NewApp("far", far, of.remote(a.kinds["box"].Entity))
}

// boxParts returns the workflow that locks entities, the handler of the crowd, and the activity of OnCreate.
func (a *entityApp[S, In, P]) boxParts() holdfast.Parts {
	s := a.site
	return holdfast.Parts{
		a.hold.Handle(holdfast.NoResult(func(ctx *holdfast.WorkflowContext, in order) error {
			return ctx.Sleep(s.lines[in.Line].Time("for"))
		})).Locks(func(in order) []holdfast.Ref { return a.refs(s.lines[in.Line].List("to")) }),
		a.crowd.Handle(serveCrowd[S]),
		a.rate.Handle(holdfast.NoInput(func(context.Context) (int, error) { return exact.Initial().N, nil })),
	}
}

func (a *entityApp[S, In, P]) entityParts(name string) holdfast.Parts {
	k := a.kinds[name]
	parts := holdfast.Parts{k.Options(a.options(name)), k.update.Handle(a.update), k.create.Handle(a.update),
		k.read.Handle(holdfast.NoInput(func(ctx *holdfast.ReadContext[S]) (string, error) {
			defer spoil(&ctx.State)
			return P(&ctx.State).view().data().String(), nil
		}))}
	if name == "box" || !a.deaf {
		parts = append(parts, holdfast.On(k.Entity, a.event, a.onEvent))
	}
	return parts
}

func (a *entityApp[S, In, P]) options(kind string) holdfast.EntityOptions[S] {
	root := a.site.root
	o := holdfast.EntityOptions[S]{IdleTTL: cmp.Or(a.ttl, root.Time("ttl")), Strict: kind == "tag" && root.Has("strict"), Version: len(a.migrations)}
	if kind == "box" && root.Has("oncreate") {
		o.OnCreate = func(ctx *holdfast.InitContext) (S, error) {
			first := exact.Initial()
			n, err := a.rate.Call(ctx, holdfast.None)
			first.N = n
			return stateOf[S, P](first), err
		}
	} else if root.Has("initial") {
		o.Initial = func(string) S { return stateOf[S, P](exact.Initial()) }
	}
	if a.lazy {
		o.MigrateEntry = func(version int, _ string, entry []byte) (any, error) {
			var value int
			err := json.Unmarshal(entry, &value)
			return a.migrated(version, exact.Data{Notes: []int{value}}).Notes[0], err
		}
	}
	if slices.ContainsFunc(a.migrations, func(n *script.Node) bool { return n.Has("root") || !a.lazy }) {
		o.Migrate = func(version int, stored []byte) (S, error) {
			d, err := decodeData(stored)
			return stateOf[S, P](a.migrated(version, d)), err
		}
	}
	return o
}

func (r release) migrated(version int, d exact.Data) exact.Data {
	for _, deployment := range r.migrations[version:] {
		d = d.Migrated(deployment)
	}
	return d
}

func (a *entityApp[S, In, P]) table(number int) holdfast.StateBinding[S] {
	state := exact.State(a.site.root, number)
	var reactions []holdfast.Reaction[S]
	for _, action := range state.Body {
		act := func(m *holdfast.MachineContext[S]) error { return a.react(m, inputOf[In](action)) }
		if action.Op == "entry" {
			reactions = append(reactions, holdfast.Entry(act))
		} else {
			reactions = append(reactions, holdfast.Exit(act))
		}
	}
	for name, message := range a.messages {
		switch state.Word(name) {
		case "defer":
			reactions = append(reactions, message.Defer())
		case "ignore":
			reactions = append(reactions, message.Ignore())
		case "":
			reactions = append(reactions, message.Do(a.react))
		}
	}
	return a.states[number].When(reactions...)
}

// turnContext has the methods that all contexts of turns share.
type turnContext interface {
	holdfast.Sender
	Info() holdfast.InvocationInfo
	Now() time.Time
}

// interpret runs the statements of an input. Those that only some contexts have go to special.
func (a *entityApp[S, In, P]) interpret(ctx turnContext, state *S, in In, special func(*script.Node) (bool, error)) error {
	n, v := a.site.lines[in.plain().Line], P(state).view()
	a.site.see(ctx, n, fmt.Sprintf("%d:%d", in.plain().Amount, *v.n))
	for _, s := range n.Body {
		if s.Has("odd") && *v.n%2 == 0 {
			continue
		}
		switch s.Op {
		case "fail":
			return errRefused
		case "keep":
			return holdfast.Keep(errRefused)
		case "panic":
			a.site.expectDelay(retriesTime)
			panic("the script panics")
		case "send":
			a.send(ctx, s)
		case "announce":
			a.event.Send(ctx, inputOf[In](s))
		default:
			done, err := special(s)
			if err != nil {
				return err
			}
			if !done {
				a.site.see(ctx, n, v.change(s))
			}
		}
	}
	return nil
}

// handler returns the update that a node asks for at a target, and the key.
func (a *entityApp[S, In, P]) handler(n *script.Node, target string) (holdfast.Update[string, S, In, int], string) {
	kind, key, _ := strings.Cut(target, "/")
	if n.Has("creates") {
		return a.kinds[kind].create, key
	}
	return a.kinds[kind].update, key
}

func (a *entityApp[S, In, P]) send(ctx turnContext, s *script.Node) {
	options := sendOptions(s, ctx.Now())
	if key, ok := strings.CutPrefix(s.Word("to"), "bot/"); ok {
		a.messages[exact.MessageOf(s)].Send(ctx, key, inputOf[In](s), options...)
		return
	}
	update, key := a.handler(s, s.Word("to"))
	if s.Has("absolute") {
		update.To(key).Send(ctx, inputOf[In](s), options...)
		return
	}
	update.Send(ctx, key, inputOf[In](s), options...)
}

func scheduleOf(reminder *script.Node) holdfast.Schedule {
	if reminder.Has("every") {
		return holdfast.Every(reminder.Time("for"))
	}
	return holdfast.After(reminder.Time("for"))
}

func (a *entityApp[S, In, P]) update(ctx *holdfast.UpdateContext[S], in In) (int, error) {
	err := a.interpret(ctx, &ctx.State, in, func(s *script.Node) (done bool, err error) {
		switch s.Op {
		case "remind":
			update, _ := a.handler(s, ctx.Info().Target.Kind)
			update.Remind(ctx, s.Word("name"), scheduleOf(s), inputOf[In](s))
		case "forget":
			ctx.CancelReminder(s.Word("name"))
		case "delete":
			ctx.Delete()
		case "tail":
			update, key := a.handler(s, s.Word("to"))
			_, err = update.Tail(ctx, key, inputOf[In](s))
		default:
			return false, nil
		}
		return true, err
	})
	return *P(&ctx.State).view().n, err
}

func (a *entityApp[S, In, P]) onEvent(ctx *holdfast.EventContext[S], in In) error {
	return a.interpret(ctx, &ctx.State, in, func(*script.Node) (bool, error) { return false, nil })
}

func (a *entityApp[S, In, P]) react(m *holdfast.MachineContext[S], in In) error {
	return a.interpret(m, &m.Data, in, func(s *script.Node) (bool, error) {
		message := a.messages[exact.MessageOf(s)]
		switch s.Op {
		case "remind":
			message.Remind(m, s.Word("name"), scheduleOf(s), inputOf[In](s))
		case "forget":
			m.CancelReminder(s.Word("name"))
		case "next":
			message.Raise(m, inputOf[In](s))
		case "goto":
			m.Goto(a.states[s.Int("is")])
		case "push":
			m.Push(a.states[s.Int("is")])
		case "pop":
			m.Pop()
		case "halt":
			m.Halt()
		default:
			return false, nil
		}
		return true, nil
	})
}

// request does the request of a client, and returns its answer as the model writes it.
func (a *entityApp[S, In, P]) request(c *holdfast.ClientContext, n *script.Node) (string, error) {
	kind, key, _ := strings.Cut(n.Word("to"), "/")
	switch n.Op {
	case "raise":
		return exact.Done, a.event.Raise(c, inputOf[In](n))
	case "announce":
		return exact.Done, a.event.Submit(c, inputOf[In](n))
	case "hold":
		_, err := a.hold.Submit(c, "", inputOf[order](n))
		return exact.Done, err
	case "call":
		update, _ := a.handler(n, kind)
		number, err := update.Call(c, key, inputOf[In](n), callOptions(n)...)
		return fmt.Sprint(number), err
	case "submit":
		return exact.Done, a.submit(c, n, kind, key)
	case "read":
		return a.kinds[kind].read.Call(c, key, holdfast.None)
	case "peek":
		return a.kinds[kind].read.Peek(c, key, holdfast.None)
	case "inspect":
		return a.inspect(c, kind, key)
	}
	if kind == "bot" {
		return lookAt(c, a.bot, n.Op, key)
	}
	return lookAt(c, a.kinds[kind], n.Op, key)
}

func (a *entityApp[S, In, P]) submit(c *holdfast.ClientContext, n *script.Node, kind, key string) error {
	options := sendOptions(n, time.Now())
	if kind == "bot" {
		return a.messages[exact.MessageOf(n)].Submit(c, key, inputOf[In](n), options...)
	}
	update, _ := a.handler(n, kind)
	_, err := update.Submit(c, key, inputOf[In](n), options...)
	return err
}

func (a *entityApp[S, In, P]) inspect(c *holdfast.ClientContext, kind, key string) (string, error) {
	var got holdfast.MachineState[S]
	var err error
	if kind == "bot" {
		got, _, err = a.bot.Inspect(c, key)
	} else {
		got.Data, _, err = a.kinds[kind].Inspect(c, key)
	}
	if code := codeOf(err); err != nil && code != exact.NotFound && code != exact.Unknown {
		return "", holdfast.NewError(exact.Unreadable, holdfast.Failed).Withf("%w", err)
	}
	return fmt.Sprint(got.Stack, P(&got.Data).view().data()), err
}

// objects has the methods that entities and machines share.
type objects interface {
	Exists(c holdfast.Caller, key string) (bool, error)
	Delete(c holdfast.Caller, key string) error
	Reminders(c holdfast.Caller, key string) ([]holdfast.Reminder, error)
	List(c *holdfast.ClientContext, after string) iter.Seq2[string, error]
}

func lookAt(c *holdfast.ClientContext, kind objects, op, key string) (string, error) {
	switch op {
	case "exists":
		exists, err := kind.Exists(c, key)
		return fmt.Sprint(exists), err
	case "delete":
		return exact.Done, kind.Delete(c, key)
	case "list":
		for listed, err := range kind.List(c, "") {
			if listed == key || err != nil {
				return "true", err
			}
		}
		return "false", nil
	}
	reminders, err := kind.Reminders(c, key)
	var names []string
	for _, r := range reminders {
		names = append(names, r.Name)
	}
	slices.Sort(names)
	return fmt.Sprint(names), err
}
