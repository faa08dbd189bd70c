package service

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"sync"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/entries"
	"github.com/holdfast-io/holdfast/internal/program/service/loss"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
)

// stateCodec moves the states of a kind between their stored form and Go. Every
// state is a pointer to a value of the kind's type.
type stateCodec struct {
	*Kind
	options *Options
	sites   []entries.Site // by plan.Fields
	held    []heldField
	names   []string // of held

	// For the field log.
	layout, slotName msg.Slot
	slot             func() *stateSlot
}

func newStateCodec(k *Kind, o *Options) *stateCodec {
	if o == nil {
		o = &Options{}
	}
	k.adoptMessage()
	c := &stateCodec{Kind: k, options: o, held: k.heldFields(), layout: msg.LayoutSlot(k.Name, o.Version), slotName: msg.StateSlot(k.Name)}
	c.slot = sync.OnceValue(func() *stateSlot { return newStateSlot(k) })
	for n, f := range k.plan.Fields {
		site := c.siteOf(f.Name)
		site.Rewrite = c.slot().elements[n]().Rewrite
		c.sites = append(c.sites, site)
	}
	for _, f := range c.held {
		c.names = append(c.names, f.name)
	}
	return c
}

func (c *stateCodec) siteOf(field string) entries.Site {
	site := entries.Site{Field: field, Form: c.members.Entries(field), Version: c.options.Version, PlainJSON: c.PlainJSON}
	if c.options.MigrateEntry != nil {
		site.Migrate = c.migrateEntry
	}
	return site
}

// newState returns a pointer to a zero state.
func (k *Kind) newState() any { return reflect.New(k.state).Interface() }

func (c *stateCodec) migrateEntry(version int, field string, entry []byte) ([]byte, error) {
	v, err := c.options.MigrateEntry(version, field, entry)
	if err != nil {
		return nil, err
	}
	body, err := shape.EncodeAny(v, true)
	if c.PlainJSON && loss.IsCurable(err) {
		return body, nil
	}
	return body, err
}

// load makes the state that a handler works on. An error is a fault: the stored
// state cannot be used.
func (c *stateCodec) load(t *Turn, state any) error {
	o, stored := c.options, &t.turn.State
	var converted bool
	var err error
	if stored.Exists && len(stored.Root.Body) > 0 {
		converted, err = c.loadRoot(t, state)
	} else if o.Initial != nil {
		o.Initial(t.turn.Message.Target.Key, state)
		c.unshare(state)
	}
	if err != nil {
		return errors.New(t.stateFault(err))
	}
	if len(c.plan.Fields) > 0 {
		c.bindFields(t, state, converted)
	}
	if o.Activate == nil {
		return nil
	}
	if err := o.Activate(state); err != nil {
		return errors.New(t.stateFault(fmt.Errorf("activate: %w", err)))
	}
	return nil
}

// loadRoot reads the stored root of a turn, and records the deletion of the entries that the state replaces.
func (c *stateCodec) loadRoot(t *Turn, state any) (converted bool, err error) {
	stored := &t.turn.State
	if t.afterUpdate || c.isDecodable(stored) && !c.mayHaveRenames(stored.FieldLog()) {
		if t.readOnly() && c.Codec == nil && c.plain.CanReread() && c.plain.Reread(stored.Root.Body, c.view(state)) {
			return false, nil
		}
		t.partial, err = c.decode(stored.Root.Body, state)
		return false, err
	}
	r, err := c.read(stored, state)
	if err == nil && c.mayHaveRenames(stored.FieldLog()) {
		err = c.checkRenames(stored, &r, state)
	}
	if err == nil && r.migrated {
		c.unshare(state)
	}
	t.partial, t.reading = r.partial, &r
	if !t.readOnly() {
		for _, name := range r.gone {
			t.change(msg.Change{Kind: msg.ChangeClear, Field: name})
		}
	}
	return r.converted, err
}

// isDecodable reports whether a stored state has the version and the fields of the type.
func (c *stateCodec) isDecodable(stored *msg.Snapshot) bool {
	return int(stored.StateVersion) == c.options.Version && (stored.Fields == nil || !c.hasStrays(stored.Fields))
}

// read decodes or migrates a stored root.
func (c *stateCodec) read(stored *msg.Snapshot, state any) (r reading, err error) {
	if !c.isDecodable(stored) {
		return c.convert(stored, state)
	}
	r.root = stored.Root.Body
	r.partial, err = c.decode(r.root, state)
	return r, err
}

// store puts the state after the turn into the outcome. Members of the stored state
// that the type does not know stay in it.
func (c *stateCodec) store(t *Turn, state any) error {
	for i := range t.fields {
		t.fields[i].Finish()
	}
	if t.failure != nil {
		return t.failure
	}
	for _, name := range c.Drops {
		if stored := t.turn.State.Fields; stored != nil && stored.Len(name) > 0 {
			t.change(msg.Change{Kind: msg.ChangeClear, Field: name})
		}
	}
	var err error
	t.root, err = c.encodeRoot(t, state)
	if fields, ok := t.turn.State.Fields.(*entries.Respelled); ok {
		t.root.Body = c.withStoredNames(t.root.Body, fields)
	}
	t.outcome.Root, t.outcome.Version = &t.root, uint32(c.options.Version)
	return err
}

// encodeRoot returns the root of a turn's state, with the members of the stored one that the type does not know.
func (c *stateCodec) encodeRoot(t *Turn, state any) (msg.Payload, error) {
	t.encoding = true
	defer func() { t.encoding = false }()
	root, err := c.encode(state)
	if t.partial && err == nil {
		root.Body = c.members.Carry(t.turn.State.Root.Body, root.Body)
	}
	return root, err
}

func (c *stateCodec) encode(state any) (root msg.Payload, err error) {
	if c.message {
		root.Body, err = shape.EncodeMessage(state)
		return root, err
	}
	if c.Codec == nil {
		root.Body, err = shape.EncodeState(c.plain, c.loss, c.view(state), loss.Policy{Plain: c.PlainJSON, Declared: true})
		return root, err
	}
	root.ContentType = c.Codec.ContentType()
	root.Body, err = c.Codec.Marshal(reflect.ValueOf(state).Elem().Interface())
	if err != nil {
		return root, err
	}
	// A state that its codec cannot read would stop the entity.
	if err := c.Codec.Unmarshal(root.Body, reflect.New(reflect.TypeOf(state).Elem()).Interface()); err != nil {
		return root, fmt.Errorf("its codec cannot read what it has written: %w", err)
	}
	return root, nil
}

// decode reads a root. It reports whether the root may have members that the type
// does not know.
func (c *stateCodec) decode(body []byte, state any) (partial bool, err error) {
	if c.Codec != nil {
		return false, c.Codec.Unmarshal(body, state)
	}
	if c.message {
		return c.members != nil, shape.DecodeMessageState(body, state)
	}
	view := c.view(state)
	if c.plain.Decode(body, view) {
		return c.members != nil && c.plain.Delegates(), nil
	}
	if c.plain != nil {
		return c.members != nil, json.Unmarshal(body, view)
	}
	return c.members != nil, shape.Decode(nil, body, view)
}

// view returns a pointer to the state as encoding/json may see it: without exported
// volatile fields. plan.View has the memory layout of the state, see form.PlanState.
func (k *Kind) view(state any) any {
	if k.plan.View == nil {
		return state
	}
	return reflect.NewAt(k.plan.View, reflect.ValueOf(state).UnsafePointer()).Interface()
}

// DecodeInspected stores a state as the HTTP interface shows it at the pointer: JSON
// with its maps and lists in it, or the bytes of the kind's codec.
func (k *Kind) DecodeInspected(body []byte, state any) error {
	k.adoptMessage()
	if k.message {
		return shape.DecodeMessageState(body, state)
	}
	if k.Codec == nil {
		return shape.Decode(k.plain, body, k.view(state))
	}
	stored, err := shape.Unwrap(body)
	if err != nil {
		return err
	}
	return k.Codec.Unmarshal(stored.Body, state)
}

// bindFields joins the maps and lists of a state to their stored entries.
func (c *stateCodec) bindFields(t *Turn, state any, converted bool) {
	v, stored := reflect.ValueOf(state).Elem(), &t.turn.State
	sites := c.sitesFor(stored)
	if !t.afterUpdate && c.mayHaveRenames(stored.FieldLog()) && !c.migratesWhole(stored) {
		sites = c.withRenameChecks(sites, stored.FieldLog())
	}
	t.fields = make([]entries.Bound, len(c.plan.Fields))
	for i, f := range c.plan.Fields {
		field, _ := c.fieldOf(v.Field(f.Index).Addr().Interface())
		source := stored.Fields
		if converted {
			source = c.sourceOf(t, i)
		}
		t.fields[i] = field.Bind((*fieldTurn)(t), &sites[i], source)
	}
}

// change adds one change of a map or list to the outcome.
func (t *Turn) change(c msg.Change) { t.outcome.Changes = append(t.outcome.Changes, c) }

// fieldTurn is the turn as the maps and lists of the state see it.
type fieldTurn Turn

var _ entries.Turn = (*fieldTurn)(nil)

func (t *fieldTurn) turnOf() *Turn       { return (*Turn)(t) }
func (t *fieldTurn) Live()               { t.turnOf().live() }
func (t *fieldTurn) ReadOnly() bool      { return t.turnOf().readOnly() }
func (t *fieldTurn) Encoding() bool      { return t.encoding }
func (t *fieldTurn) Change(c msg.Change) { t.turnOf().change(c) }
func (t *fieldTurn) Fail(err error)      { t.turnOf().Fail(err) }

func (t *fieldTurn) MayChange(method, field string) {
	if t := t.turnOf().live(); t.readOnly() {
		panic("holdfast: " + method + " of field " + field + " in read " + t.name() +
			": reads cannot change the state; declare an update")
	}
}

// Undecodable keeps the reason with the turn, in case the handler recovers.
func (t *fieldTurn) Undecodable(field, entry string, err error) {
	t.fault = t.turnOf().stateFault(fmt.Errorf("field %s, %s: %w", field, entry, err))
	panic(t.fault)
}
