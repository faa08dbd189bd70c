package service

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service/entries"
)

// This file shows a stored state as its handlers see it, and warns of a root that is getting too large.

// newReader returns a handler that loads states as a read does. It has no Activate, which need not be quick or pure.
func newReader(name string, k *boundKind) *boundHandler {
	options := *cmp.Or(k.options, new(Options))
	options.Activate = nil
	return &boundHandler{name: name, declaration: &Handler{Mode: msg.ModeRead}, state: newStateCodec(k.declaration, &options)}
}

// present is program.Description.Present.
func (p *Program) present(of msg.Ref, stored *msg.Snapshot) (_ *msg.Snapshot, err error) {
	k := p.kinds.Get(of.Kind)
	if k == nil || k.reader == nil || len(stored.Root.Body) == 0 || k.reader.state.readsAsStored(stored) {
		return stored, nil
	}

	read := &Turn{handler: k.reader, turn: &msg.Turn{Message: &msg.Message{Target: of}, State: *stored}}
	defer func() {
		read.ended.Store(true)
		if cause := recover(); cause != nil {
			err = errors.New(cmp.Or(read.fault, read.stateFault(errors.New("panic: "+locatedPanic(cause)))))
		}
	}()

	codec := k.reader.state
	read.turn.State.Fields = codec.declaredFields(stored)
	var stack []string
	if codec.Form == msg.FormMachine {
		if stack, read.turn.State.Root, err = codec.openData(stored.Root.Body); err != nil {
			return nil, errors.New(read.stateFault(err))
		}
	}

	root, err := codec.wholeRoot(read)
	if err == nil && stack != nil {
		root, err = codec.closeData(codec.presentStates(stack), root)
	}
	if err != nil {
		return nil, err
	}
	return &msg.Snapshot{Exists: true, Version: stored.Version, StateVersion: uint32(codec.options.Version), Root: root, Machine: stored.Machine}, nil
}

// readsAsStored reports whether handlers see a state as it is stored.
func (c *stateCodec) readsAsStored(stored *msg.Snapshot) bool {
	if int(stored.StateVersion) != c.options.Version || c.mayHaveRenames(stored.FieldLog()) {
		return false
	}
	hasAlias := func(s *State) bool { return len(s.Aliases) > 0 }
	hasOtherCase := func(name string) bool { return c.declaredName(name) != name }
	if slices.ContainsFunc(c.states, hasAlias) || slices.ContainsFunc(entries.Names(stored.Fields), hasOtherCase) {
		return false
	}
	return stored.Fields == nil || (c.options.MigrateEntry == nil && !c.hasLostMigrateEntry(stored) && !c.hasStrays(stored.Fields))
}

// wholeRoot loads the state of a read, and returns the root that an update would store, with all entries in it.
func (c *stateCodec) wholeRoot(read *Turn) (msg.Payload, error) {
	state, stored := c.newState(), &read.turn.State
	if err := c.load(read, state); err != nil {
		return msg.Payload{}, err
	}
	root, err := c.encodeRoot(read, state)
	if err != nil {
		return root, errors.New(read.stateFault(err))
	}

	values := map[string][]byte{}
	for n := range read.fields {
		if read.fields[n].Len() > 0 {
			values[c.held[n].name] = read.fields[n].JSON()
		}
	}

	// An update keeps a stored field that the code does not know, so that field is shown too.
	for _, name := range entries.Names(stored.Fields) {
		if c.holderOf(name) != noHolder || read.replaces(name) || isDropped(c.Drops, name) {
			continue
		}
		if values[name], err = (&entries.Site{Field: name}).JSON(stored.Fields); err != nil {
			return root, err
		}
	}

	root.Body = withMembers(root.Body, values)
	for _, name := range entries.Names(stored.Fields) {
		if declared := c.declaredName(name); declared != name {
			root.Body = withLastWord(root.Body, declared)
		}
	}
	return root, nil
}

// presentStates replaces the aliases in the stack of a machine.
func (k *Kind) presentStates(stack []string) []string {
	for n, name := range stack {
		if at := slices.IndexFunc(k.states, func(s *State) bool { return slices.Contains(s.Aliases, name) }); at >= 0 {
			stack[n] = k.states[at].Name
		}
	}
	return stack
}

// warnOfLargeRoot names the first entity of the kind whose root passes half of its limit. At the limit, only
// the callers of the failing updates would learn of it.
func (k *servedKind) warnOfLargeRoot(ctx context.Context, entity msg.Ref, bytes int) {
	limit := msg.StateBytesDefault
	if k.options != nil {
		limit = cmp.Or(k.options.StateBytesMax, limit)
	}
	if bytes <= limit/2 || k.warnedOfRoot.Swap(true) {
		return
	}

	program.Advice(ctx).WarnContext(ctx,
		"a state has passed half of the size at which its updates fail: keep growing data in a holdfast.List or holdfast.Map; "+
			"a slice or map field of the state can become one without a migration",
		"kind", entity.Kind, "key", entity.Key, "bytes", bytes, "limit", limit)
}
