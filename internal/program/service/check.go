package service

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// Flaw is a reason why a program cannot read a stored value without loss.
type Flaw struct {
	Field   string // may be empty
	Problem string
	Doubt   bool // the data does not show whether anything is lost

	// In place of the above: a name without code.
	Unknown program.Unknown
	Name    string
}

// Checker reads stored values as its program would, and reports their flaws. One goroutine uses both.
type Checker struct {
	Log   *msg.FieldLog // of the next values; may be nil
	Now   msg.Time      // later than all stored values
	Notes Notes         // of the journal that is executed

	program  *Program
	report   func(msg.Ref, Flaw)
	types    map[undeclared]*slot // for values without a declaration
	declared map[*shape.Shape]bool

	deployed, deployedFrom *msg.FieldLog // the log after a deployment of the program, and the Log before it
}

// NewChecker returns the checker of a program that serves no requests.
func NewChecker(p *Program, report func(msg.Ref, Flaw)) *Checker {
	p.checker = &Checker{Notes: NewNotes(), program: p, report: report, types: map[undeclared]*slot{}, declared: map[*shape.Shape]bool{}}
	for _, s := range p.slots {
		p.checker.declared[s.shape] = true
	}
	return p.checker
}

// deployedLog returns the Log as a deployment of the program would leave it.
func (c *Checker) deployedLog() *msg.FieldLog {
	if c.Log == nil {
		return nil
	}
	if c.deployedFrom != c.Log {
		fields := append([]msg.SlotFields{c.Log.RenamesMark()}, c.program.slotFields()...)
		c.deployed = msg.NewFieldLog(slices.Concat(c.Log.Rules(), c.Log.Changes(fields, c.Now)))
		c.deployedFrom = c.Log
	}
	return c.deployed
}

// AsDeployed calls a function during which the program reports no flaws. With the given field log, its turns park
// a run as those of a server would.
//
// Earlier runs may still unwind on other goroutines. They do not read the checker, because each read follows a use of
// the workflow's context, which ends a deferred call of a discarded run.
func (c *Checker) AsDeployed(do func(*msg.FieldLog)) {
	c.program.checker = nil
	defer func() { c.program.checker = c }()
	do(c.deployedLog())
}

// Writer is the origin of a stored value.
type Writer uint8

// The writers.
const (
	ByCaller   Writer = iota // the value had the type of its slot, but may have had more fields
	ByProgram                // the type had all of its fields
	ByStranger               // it may never have had the type
)

// Value is a stored value.
type Value struct {
	Of      msg.Ref
	Subject string // for people, as in "the input of a reminder"
	Slot    msg.Slot
	Payload msg.Payload
	Time    msg.Time // at which it was accepted
	Writer  Writer
}

// Value checks a value. It reports false if the program does not have its slot.
func (c *Checker) Value(v Value) (served bool) {
	s := c.program.slots[v.Slot]
	if s != nil {
		c.read(s, v)
	}
	return s != nil
}

func (c *Checker) read(s *slot, v Value) {
	reading, err := s.probe().Read(v.Payload)
	if err != nil {
		if v.Writer != ByStranger || c.hasChanged(s, v) {
			c.report(v.Of, Flaw{Problem: fmt.Sprintf("%s cannot be read as %v: %v; keep the earlier type", v.Subject, s.shape.Value, err)})
		}
		return
	}
	if n, found := worstNarrowing(s, v.Payload, func(path string) bool { return c.program.drops(s, v.Of, path) }); found {
		c.reportNarrowed(v.Of, v.Subject, n, s.probe().IsCustom() || (v.Writer != ByProgram && !c.hasChanged(s, v)))
	}
	switch {
	case len(reading.Unread) == 0 && !reading.Opaque:
	case c.hasRecord(s) && (v.Writer != ByProgram || reading.Opaque):
		for _, l := range s.losses(reading, c.Log, v.Time) {
			c.reportField(s, v, l.path, l.doubt)
		}
	case reading.Opaque:
		c.report(v.Of, Flaw{Doubt: true, Problem: v.Subject + " has a codec of its own, and the data does not record its earlier fields"})
	default:
		for _, e := range reading.Unread {
			c.reportField(s, v, e.Path, v.Writer == ByStranger || (v.Writer == ByCaller && len(e.Absent) == 0))
		}
	}
}

// hasRecord reports whether the field log has all fields of a slot. An outline would hide a loss within a large type.
func (c *Checker) hasRecord(s *slot) bool { return c.Log.Has(s.name) && !c.Log.IsOutlined(s.name) }

// hasChanged reports whether the type of a value was another one when it was accepted.
func (c *Checker) hasChanged(s *slot, v Value) bool {
	return c.hasRecord(s) && !slices.Equal(c.Log.At(s.name, v.Time), s.paths())
}

// worstNarrowing returns the first loss in a field that is not dropped, or else the first rounding that PlainJSON accepts.
func worstNarrowing(s *slot, stored msg.Payload, drops func(path string) bool) (worst shape.Narrowing, found bool) {
	for n := range s.probe().Narrowings(stored) {
		switch {
		case drops(n.Path):
		case !n.Accepted:
			return n, true
		case !found:
			worst, found = n, true
		}
	}
	return worst, found
}

func (c *Checker) reportNarrowed(of msg.Ref, subject string, n shape.Narrowing, doubt bool) {
	field := cmp.Or(n.Path, "the value")
	if n.Accepted {
		c.report(of, Flaw{Field: n.Path, Doubt: true,
			Problem: fmt.Sprintf("%s has a long number in %s, which PlainJSON rounds in an interface; use an integer type to keep its digits", subject, field)})
		return
	}
	c.report(of, Flaw{Field: n.Path, Doubt: doubt,
		Problem: fmt.Sprintf("%s would lose digits or items: the type of %s is too small; use a wider type", subject, field)})
}

// reportField reports a field that is not read, unless its declaration or its workflow drops it.
func (c *Checker) reportField(s *slot, v Value, path string, doubt bool) {
	switch {
	case c.program.drops(s, v.Of, path):
	case doubt:
		c.report(v.Of, Flaw{Field: path, Doubt: true,
			Problem: fmt.Sprintf("%s may lose the field %s, which type %v lacks; the data does not show whether its writer relied on it", v.Subject, path, s.shape.Value)})
	default:
		c.report(v.Of, Flaw{Field: path, Problem: v.Subject + " would lose a field: " + s.explain(path)})
	}
}

// undeclared is a type that has no declaration. It may be used both with and without PlainJSON.
type undeclared struct {
	value     reflect.Type
	plainJSON bool
}

// slotOf returns a slot for the JSON of such a type.
func (c *Checker) slotOf(t undeclared, newShape func() shape.Shape) *slot {
	if c.types[t] == nil {
		of := newShape()
		of.PlainJSON = t.plainJSON
		c.types[t] = newSlot("", &of, nil)
	}
	return c.types[t]
}

const undeclaredSubject = "the result of a promise, or of a step in another app"

// Notes has the facts that only the execution of a journal shows.
type Notes struct {
	promises map[msg.StepNumber]*shape.Shape
	read     map[msg.Fingerprint]bool
}

// NewNotes returns the notes for one execution.
func NewNotes() Notes { return Notes{map[msg.StepNumber]*shape.Shape{}, map[msg.Fingerprint]bool{}} }

// HasRead reports whether Run.NoteResult has checked such a result.
func (n Notes) HasRead(result msg.Payload) bool { return n.read[msg.FingerprintOf(result.Body)] }

// NotePromise shows the type of a promise to the checker, if there is one.
func (r *Run) NotePromise(id string, of *shape.Shape) {
	c := r.program.checker
	if c == nil {
		return
	}
	if p, err := msg.ParsePromiseID(id); err == nil {
		c.Notes.promises[p.Step] = of
	}
}

// Promised checks the value of a promise. It reports false if the notes lack its type.
func (c *Checker) Promised(n Notes, step msg.StepNumber, v Value) (known bool) {
	of := n.promises[step]
	if of != nil {
		v.Subject = undeclaredSubject
		c.readAs(of, v)
	}
	return of != nil
}

// NoteResult shows a result to the checker, if there is one. Only the code of a run knows the types of its
// local steps and promises. The future of a local step may be nil.
func (r *Run) NoteResult(f *workflow.Future, of *shape.Shape, result msg.Payload) {
	c := r.program.checker
	if c == nil || (c.declared[of] && !f.IsLocal()) {
		return
	}
	c.Notes.read[msg.FingerprintOf(result.Body)] = true
	v := Value{Of: r.Target(), Subject: undeclaredSubject, Payload: result, Time: msg.AnyTime}
	if f.IsLocal() {
		v.Subject, v.Writer = "the result of a local step", ByProgram
	}
	for name, b := range r.program.activities {
		if of == &b.Activity.Output {
			c.read(r.program.slots[msg.OutputSlot(msg.ActivityKind, name)], v)
			return
		}
	}
	c.readAs(of, v)
}

func (c *Checker) readAs(of *shape.Shape, v Value) {
	if of.Codec != nil {
		c.read(newSlot("", of, nil), v)
		return
	}
	c.read(c.slotOf(undeclared{of.Value, of.PlainJSON}, func() shape.Shape { return *of }), v)
}

// State checks the state of an entity or machine whose kind the program serves. It runs Migrate and MigrateEntry.
func (c *Checker) State(of msg.Ref, stored msg.Snapshot) {
	k := c.program.kinds.Get(of.Kind)
	if c.program.courier.Serves(of.Kind) || k.declaration.plan == nil || len(stored.Root.Body) == 0 {
		return
	}
	stored.SetFieldLog(c.Log)
	stored.Fields = k.reader.state.declaredFields(&stored)
	if err := c.readState(of, k.reader.state, stored); err != nil {
		c.report(of, Flaw{Problem: fmt.Sprintf("the state (version %d) cannot be read by code of version %d: %v", stored.StateVersion, k.version(), err)})
	}
}

// ShownState is State for a state as the HTTP interface shows it: with its maps and lists, and without its version.
// Of a kind with versions or a codec it checks only the states of a machine.
func (c *Checker) ShownState(of msg.Ref, body []byte) {
	if c.program.courier.Serves(of.Kind) {
		return
	}
	k := c.program.kinds.Get(of.Kind)
	shown := msg.Snapshot{Exists: true, StateVersion: uint32(k.version()), Root: msg.Payload{Body: body}}
	if k.version() == 0 && k.declaration.Codec == nil {
		c.State(of, shown)
		return
	}
	c.program.unknown(of, &shown, func(what program.Unknown, name string) {
		if what == program.UnknownState {
			c.report(of, Flaw{Unknown: what, Name: name})
		}
	})
}

func (c *Checker) readState(of msg.Ref, codec *stateCodec, stored msg.Snapshot) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %s", locatedPanic(p))
		}
	}()

	if codec.Form == msg.FormMachine {
		var stack []string
		if stack, stored.Root, err = codec.openData(stored.Root.Body); err != nil {
			return err
		}
		for _, name := range slices.DeleteFunc(stack, codec.hasState) {
			c.report(of, Flaw{Unknown: program.UnknownState, Name: name})
		}
	}

	state := codec.newState()
	r, err := codec.read(&stored, state)
	if err != nil {
		return err
	}
	c.reportDamage(of, codec, &stored, &r)

	switch {
	case r.migrated: // Migrate decides about the fields
		c.reportEmptied(of, codec, &stored, &r, state)
		err = c.checkMigratedEntries(codec, state)
	case codec.Codec != nil:
		stored.Root.ContentType = codec.Codec.ContentType()
		c.Value(Value{Of: of, Subject: "the state", Slot: msg.StateSlot(of.Kind), Payload: stored.Root, Time: msg.AnyTime, Writer: ByProgram})
	case codec.message:
		err = c.readPart(of, codec.Kind, codec.state, shape.Settle(r.root, codec.state), "")
	default:
		err = c.readPart(of, codec.Kind, codec.state, r.root, "")
	}
	if err != nil || stored.Fields == nil || codec.migratesWhole(&stored) {
		return err
	}

	for _, name := range stored.Fields.Names() {
		if !slices.Contains(r.gone, name) {
			err = cmp.Or(err, c.readField(of, codec, &stored, name))
		}
	}
	return err
}

// readPart checks the root of a state, or an entry whose paths have a prefix.
func (c *Checker) readPart(of msg.Ref, k *Kind, t reflect.Type, body []byte, prefix string) error {
	if string(body) == "null" {
		return nil
	}
	s := c.slotOf(undeclared{t, k.PlainJSON}, func() shape.Shape { return shape.New(t, nil, false, k.fieldOf.Element) })
	reading, err := s.probe().Read(msg.Payload{Body: body})
	for _, e := range reading.Unread {
		c.reportStateField(of, k, prefix+e.Path)
	}
	if n, found := worstNarrowing(s, msg.Payload{Body: body}, func(path string) bool { return isDropped(k.Drops, prefix+path) }); found {
		n.Path = strings.TrimSuffix(prefix+n.Path, ".")
		c.reportNarrowed(of, "the state", n, s.probe().IsCustom())
	}
	return err
}

func (c *Checker) reportStateField(of msg.Ref, k *Kind, path string) {
	if !isDropped(k.Drops, path) {
		c.report(of, Flaw{Unknown: program.UnknownField, Name: path})
	}
}

// readField checks all entries of a stored map or list.
func (c *Checker) readField(of msg.Ref, codec *stateCodec, state *msg.Snapshot, name string) (err error) {
	stored, sites := state.Fields, codec.sitesFor(state)
	for n, f := range codec.plan.Fields {
		if f.Name != name {
			continue
		}

		element, isList, _ := codec.fieldOf.Element(codec.state.Field(f.Index).Type)
		read := func(place string, entry []byte) bool {
			if entry, err = sites[n].Read(entry); err == nil {
				err = c.readPart(of, codec.Kind, element, entry, name+".")
			}
			if err != nil {
				err = fmt.Errorf("entry %.64q of field %s: %w", place, name, err)
			}
			return err == nil
		}

		switch {
		case isList != stored.IsList(name):
			return fmt.Errorf("field %s has changed between Map and List: convert it with Migrate", name)
		case isList:
			stored.Items(name, func(index int, item []byte) bool { return read(fmt.Sprint(index), item) })
		default:
			stored.Entries(name, read)
		}
		return err
	}

	c.reportStateField(of, codec.Kind, name)
	return nil
}
