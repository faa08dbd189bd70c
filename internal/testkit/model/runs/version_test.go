//go:build integration

package runs

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast"
)

// This file has the versions of the program that the family of deployments uses.

// delay outlasts all deployments of a case.
const delay = 10 * time.Second

// version describes the types and names of one deployment.
type version struct {
	input    inputType
	retagged bool // the fields of the state are in lower case
	renames  int  // of the update and the signal
}

type inputType struct{ fax, note, lower bool }

// contactParts has the handler for each type of input.
var contactParts = map[inputType]func(version, *partner) holdfast.Part{
	{}:                      contactPart[struct{ Name string }],
	{fax: true}:             contactPart[struct{ Name, Fax string }],
	{note: true}:            contactPart[struct{ Name, Note string }],
	{fax: true, note: true}: contactPart[struct{ Name, Fax, Note string }],
	{lower: true}: contactPart[struct {
		Name string `json:"name"`
	}],
	{lower: true, fax: true}: contactPart[struct {
		Name string `json:"name"`
		Fax  string `json:"fax"`
	}],
	{lower: true, note: true}: contactPart[struct {
		Name string `json:"name"`
		Note string `json:"note"`
	}],
	{lower: true, fax: true, note: true}: contactPart[struct {
		Name string `json:"name"`
		Fax  string `json:"fax"`
		Note string `json:"note"`
	}],
}

type cart struct {
	Owners []string
	Lines  holdfast.Map[string, bool]
	Notes  holdfast.List[string]
}

type taggedCart struct {
	Owners []string                   `json:"owners"`
	Lines  holdfast.Map[string, bool] `json:"lines"`
	Notes  holdfast.List[string]      `json:"notes"`
}

// object is a JSON object.
type object = map[string]string

func (v version) app(p *partner) func(context.Context) *holdfast.App {
	carts := cartPart(p, func(c *cart) *cart { return c })
	if v.retagged {
		carts = cartPart(p, func(c *taggedCart) *cart { return (*cart)(c) })
	}
	return func(context.Context) *holdfast.App {
		return holdfast.NewApp("runs", contactParts[v.input](v, p), carts, listenerPart(v, p))
	}
}

// handler returns the name of the update and of the signal.
func (v version) handler() string { return fmt.Sprint("take", v.renames) }

func (v version) aliases() (aliases []holdfast.HandleOption) {
	for renames := range v.renames {
		aliases = append(aliases, holdfast.Alias(version{renames: renames}.handler()))
	}
	return aliases
}

// contact returns the input that a client of this version sends.
func (v version) contact(name string) object {
	in := object{"Name": name}
	if v.input.fax {
		in["Fax"] = "fax of " + name
	}
	if v.input.note {
		in["Note"] = "note of " + name
	}
	if v.input.lower {
		return inLowerCase(in)
	}
	return in
}

func inLowerCase(in object) object {
	lower := object{}
	for name, value := range in {
		lower[strings.ToLower(name)] = value
	}
	return lower
}

func (p *partner) noteValue(e event, value object) {
	fields := inLowerCase(value)
	p.note(record{event: e, request: request{Key: fields["name"]}, fields: fields})
}

func contactPart[In any](v version, p *partner) holdfast.Part {
	take := holdfast.NewUpdate[In, int](holdfast.NewEntity[int]("contact"), v.handler(), v.aliases()...)
	return take.Handle(func(ctx *holdfast.UpdateContext[int], in In) (int, error) {
		text, err := json.Marshal(in)
		if err != nil {
			return 0, err
		}
		var value object
		if err := json.Unmarshal(text, &value); err != nil {
			return 0, err
		}
		p.noteValue(received, value)
		ctx.State++
		return ctx.State, nil
	})
}

func cartPart[S any](p *partner, asCart func(*S) *cart) holdfast.Part {
	change := holdfast.NewUpdate[object, int](holdfast.NewEntity[S]("cart"), "change")
	return change.Handle(func(ctx *holdfast.UpdateContext[S], in object) (int, error) {
		switch c := asCart(&ctx.State); in["op"] {
		case "own":
			c.Owners = append(c.Owners, in["name"])
		case "put":
			c.Lines.Put(in["name"], true)
		case "append":
			c.Notes.Append(in["name"])
		case "rotate":
			c.Notes.Append(in["name"])
			return c.rotate(), nil
		case "show":
			c.show(p)
		}
		return 0, nil
	})
}

// rotate moves the first note to the end, in a loop over the notes. It returns the rounds of that loop.
func (c *cart) rotate() (rounds int) {
	all := slices.Collect(c.Notes.All())
	for range c.Notes.Range(0, len(all)) {
		rounds++
		c.Notes.Clear()
		c.Notes.Append(slices.Concat(all[1:], all[:1])...)
	}
	return rounds
}

func (c *cart) show(p *partner) {
	for _, name := range c.Owners {
		p.noteValue(received, object{"name": name})
	}
	for name := range c.Lines.All() {
		p.noteValue(received, object{"name": name})
	}
	for name := range c.Notes.All() {
		p.noteValue(received, object{"name": name})
	}
}

func (v version) listener() (holdfast.Workflow[bool, int], holdfast.Signal[object]) {
	w := holdfast.NewWorkflow[bool, int]("listener")
	return w, holdfast.NewSignal[object](w, v.handler(), v.aliases()...)
}

// listenerPart returns a workflow that receives a signal before the deployments or after them.
func listenerPart(v version, p *partner) holdfast.Part {
	w, signal := v.listener()
	return w.Handle(func(ctx flow, delayed bool) (int, error) {
		timer := ctx.Timer(delay)
		if delayed {
			if _, err := timer.Await(ctx); err != nil {
				return 0, err
			}
		}
		value, err := signal.Receive(ctx).Await(ctx)
		if err != nil {
			return 0, err
		}
		_, err = timer.Await(ctx)
		p.noteValue(received, value)
		return 0, err
	})
}
