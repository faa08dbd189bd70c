package service

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/entries"
	"github.com/holdfast-io/holdfast/internal/program/service/members"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
)

// This file keeps a handler from getting zero in place of a field that was renamed (docs/design/changing-types.md#migrations and
// docs/design/changing-types.md#renamed-inputs). It also finds the entries of a field whose name has changed only in case.

// isRenamed reports whether a removed field of a value looks renamed: the value lacks a field that has come in its
// place. Absent has the fields that its struct lacks. Unless the value is an input, any newer one of them counts.
func (s *slot) isRenamed(log *msg.FieldLog, r *shape.Reading, path string, absent []string) bool {
	isNewer := func(other string) bool {
		return !strings.HasPrefix(other, schemaMark) && log.IntroducedAt(s.name, other) > log.AddedAt(s.name, path)
	}
	if !s.name.IsInput() && slices.ContainsFunc(absent, isNewer) {
		return true
	}
	for _, rename := range log.Renames(msg.SlotFields{Slot: s.name, Paths: s.paths()}) {
		if !hasPrefixFold(rename.From+".", path+".") || isDropped(s.drops, rename.From) || (s.isAlias && !rename.Strict) {
			continue
		}
		lacks := func(to string) bool {
			return msg.HasPath(absent, to) || (rename.Strict && !isBeside(to, path) && !r.Has(to))
		}
		if slices.ContainsFunc(rename.To, lacks) {
			return true
		}
	}
	return false
}

// isRenamedInCodec is isRenamed for a value that is no JSON. It may lack any field, and its codec may heed case.
func (s *slot) isRenamedInCodec(log *msg.FieldLog, path string) bool {
	return msg.HasPath(s.paths(), path) || s.isRenamed(log, new(shape.Reading), path, s.paths())
}

// isBeside reports whether two fields are in the same struct.
func isBeside(path, other string) bool {
	parent, _ := msg.SplitPath(path)
	otherParent, _ := msg.SplitPath(other)
	return strings.EqualFold(parent, otherParent)
}

// renamedIn returns an error if a value has a field that looks renamed. The probe is that of the slot, or that of a
// part of it whose paths have a prefix.
func (s *slot) renamedIn(value msg.Payload, probe *shape.Probe, prefix string, log *msg.FieldLog) error {
	if probe.Knows(value.Body) || !s.hasLostFields(log) {
		return nil
	}
	reading, _ := probe.Read(value) // the turn itself reports a value that it cannot decode
	reading.Within(prefix)
	for _, l := range s.losses(reading, log, msg.AnyTime) {
		if l.renamed && !l.doubt && log.HasRemoved(s.name, l.recorded) {
			return fmt.Errorf("a field looks renamed: %s", s.explain(l.path))
		}
	}
	return nil
}

// renamedSince is renamedIn without a field log. Written has the fields of the type for which the value was written, or is empty.
func (s *slot) renamedSince(value msg.Payload, written string) error {
	for _, path := range s.shape.Renamed(value, written) {
		if !isDropped(s.drops, path) {
			return fmt.Errorf("a field looks renamed: %s", s.explain(path))
		}
	}
	return nil
}

// EarlierFields records the fields of the result of the last step, a local step or a promise. It returns those of
// an earlier type that has made the step, or "".
func (r *Run) EarlierFields(of *shape.Shape) string {
	fields := of.Fields()
	if fields == "" {
		return ""
	}
	return r.NoteFields(fields)
}

// ParkIfRenamed parks the run if a result has a field that looks renamed since EarlierFields. A check reports that by itself.
func (r *Run) ParkIfRenamed(subject string, of *shape.Shape, result msg.Payload, earlier string) {
	if r.program.checker != nil {
		return
	}
	s := newSlot("", new(*of), r.program.kinds.Get(r.Target().Kind).declaration.Drops)
	if err := s.renamedSince(result, earlier); err != nil {
		r.Fail(fmt.Errorf("%s: %w", subject, err))
	}
}

// postponeRenamed returns the outcome of an attempt whose input has a field that looks renamed, or nil. The activity
// waits for code that can read it.
func (p *Program) postponeRenamed(t *msg.TaskRun) *msg.TaskOutcome {
	written := t.Task.InputFields
	if written == "" && !t.FieldLog.HasChanges() {
		return nil
	}
	s := p.slots[msg.InputSlot(msg.ActivityKind, t.Task.Activity)]
	err := s.renamedSince(t.Task.Input, written)
	if err == nil && t.FieldLog.MayHaveRenames(s.name) {
		err = s.renamedIn(t.Task.Input, s.probe(), "", t.FieldLog)
	}
	if err == nil {
		return nil
	}
	return &msg.TaskOutcome{Target: t.Target, Name: t.Task.Name(), Attempt: t.Task.Attempt, Unread: true,
		Fault: fmt.Sprintf("the input of activity %s: %v", t.Task.Activity, err)}
}

// stateSlot is the slot of a state in JSON.
type stateSlot struct {
	*slot
	elements []func() *shape.Probe // by plan.Fields
}

func newStateSlot(k *Kind) *stateSlot {
	s := &stateSlot{slot: newSlot(msg.StateSlot(k.Name), new(shape.New(k.state, nil, false, k.fieldOf.Element)), k.Drops)}
	for _, f := range k.plan.Fields {
		s.elements = append(s.elements, sync.OnceValue(func() *shape.Probe {
			element, _, _ := k.fieldOf.Element(k.state.Field(f.Index).Type)
			return shape.NewProbe(new(shape.New(element, nil, false, k.fieldOf.Element)))
		}))
	}
	return s
}

// mayHaveRenames reports whether the type of the state has lost a field. Otherwise no turn looks for renamed ones.
func (c *stateCodec) mayHaveRenames(log *msg.FieldLog) bool {
	return log.HasChanges() && c.Codec == nil && log.HasRemovals(c.slotName)
}

// checkRenames returns an error if a field of a state that was just read looks renamed. It leaves out the stored
// entries, which withRenameChecks covers.
func (c *stateCodec) checkRenames(stored *msg.Snapshot, r *reading, state any) error {
	if err := c.checkOwnEntries(state, stored.FieldLog()); err != nil || r.migrated {
		return err
	}
	root, s := r.root, c.slot()
	for _, name := range entries.Names(stored.Fields) {
		if c.holderOf(name) == noHolder {
			root = withMember(root, name, []byte("[1]")) // a map or list is null in the root, but this one is not zero
		}
	}
	if err := s.renamedIn(msg.Payload{Body: root}, s.probe(), "", stored.FieldLog()); err != nil {
		if c.options.MigrateEntry != nil {
			return fmt.Errorf("%w, or increase Version and copy it in Migrate; with MigrateEntry, Migrate gets no entries, "+
				"so a Map or List must keep its stored name, by a json tag", err)
		}
		return fmt.Errorf("%w, or increase Version and copy it in Migrate", err)
	}
	return nil
}

// checkOwnEntries checks the entries that a state has from its root or from Migrate. A Map or List keeps their text.
func (c *stateCodec) checkOwnEntries(state any, log *msg.FieldLog) (err error) {
	for n := range c.plan.Fields {
		field, _ := c.fieldOf(c.pointerTo(state, n))
		check := c.entryCheck(n, log)
		field.Each(func(entry []byte) bool {
			err = check(entry)
			return err == nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// entryCheck returns entries.Site.Check for a map or list of the plan.
func (c *stateCodec) entryCheck(n int, log *msg.FieldLog) func(entry []byte) error {
	s := c.slot()
	return func(entry []byte) error {
		return s.renamedIn(msg.Payload{Body: entry}, s.elements[n](), c.held[n].name+".", log)
	}
}

// withRenameChecks returns sites that refuse an entry with a field that looks renamed.
func (c *stateCodec) withRenameChecks(sites []entries.Site, log *msg.FieldLog) []entries.Site {
	sites = slices.Clone(sites)
	for n := range sites {
		sites[n].Check = c.entryCheck(n, log)
	}
	return sites
}

// Names that have changed only in case (docs/design/changing-types.md#renamed-inputs). The entries of such a field stay under their
// stored name, since a large map cannot be written again in one record. The root keeps that spelling too. Thus it tells them from
// entries that the state has left behind, which must not return when the field becomes empty.

// declaredName returns the name of the field that reads a stored name, or else that name itself. Fields whose
// names differ only in case read only their own.
func (c *stateCodec) declaredName(stored string) string {
	for _, name := range c.names {
		if strings.EqualFold(name, stored) && c.takesAnyCase(name) {
			return name
		}
	}
	return stored
}

func (c *stateCodec) takesAnyCase(name string) bool {
	return !slices.ContainsFunc(c.names, func(other string) bool { return other != name && strings.EqualFold(other, name) })
}

// respelled returns the maps and lists of a state under their declared names, or nil if they have those already.
func (c *stateCodec) respelled(stored *msg.Snapshot) *entries.Respelled {
	if view, ok := stored.Fields.(interface{ HasOnly([]string) bool }); ok && view.HasOnly(c.names) {
		return nil
	}
	var spellings []entries.Spelling
	for _, name := range entries.Names(stored.Fields) {
		declared := c.declaredName(name)
		if declared == name || stored.Fields.Len(declared) > 0 || slices.Contains(c.Drops, name) {
			continue
		}
		if root := c.dataOf(stored); members.Spelling(root, declared) == name && !isInline(root, name) {
			spellings = append(spellings, entries.Spelling{Declared: declared, Stored: name})
		}
	}
	if spellings == nil {
		return nil
	}
	return &entries.Respelled{Source: stored.Fields, Spellings: spellings}
}

// dataOf returns the root of a state, without the stack of a machine.
func (c *stateCodec) dataOf(stored *msg.Snapshot) []byte {
	if c.Form == msg.FormMachine {
		return members.Value(stored.Root.Body, "data")
	}
	return stored.Root.Body
}

// declaredFields is respelled for readers, which need not know whether any name differs.
func (c *stateCodec) declaredFields(stored *msg.Snapshot) msg.Fields {
	if fields := c.respelled(stored); fields != nil {
		return fields
	}
	return stored.Fields
}

// runRespelled runs a turn with the declared names, and returns its changes with the stored ones.
func (k *servedKind) runRespelled(ctx context.Context, h *boundHandler, t *msg.Turn, fields *entries.Respelled) *msg.Outcome {
	respelled := *t
	respelled.State.Fields = fields
	o := k.run(ctx, h, &respelled)
	for n := range o.Changes {
		o.Changes[n].Field = fields.Stored(o.Changes[n].Field)
	}
	return o
}

// withStoredNames returns a new root with the spellings of its maps and lists.
func (c *stateCodec) withStoredNames(root []byte, fields *entries.Respelled) []byte {
	for _, s := range fields.Spellings {
		if c.holderOf(s.Declared) != plainHolder {
			root = members.Respell(root, s.Stored)
		}
	}
	return root
}

// withDeclaredNames returns the root of a state with the spellings of the type.
func (c *stateCodec) withDeclaredNames(stored *msg.Snapshot) []byte {
	root := stored.Root.Body
	for _, name := range c.names {
		if c.takesAnyCase(name) {
			root = members.Respell(root, name)
		}
	}
	return root
}

// rootForMigrate returns the root with the spellings of its version, because Migrate may look names up exactly.
func (x *conversion) rootForMigrate() []byte {
	root := x.root
	for _, name := range x.names {
		if stored := members.Spelling(x.stored.Root.Body, name); stored != "" {
			root = members.Respell(root, stored)
		}
	}
	recorded := x.stored.FieldLog().At(msg.LayoutSlot(x.Name, x.version), msg.AnyTime)
	for _, path := range recorded {
		sort, name := splitLayoutPath(path)
		if (sort == mapHolder || sort == listHolder) && !layout(recorded).hasName(members.Spelling(root, name)) {
			root = members.Respell(root, name)
		}
	}
	return root
}

// withLastWord moves a member to the end of a root. If the root also has it in another spelling, a decoder takes the last.
func withLastWord(root []byte, name string) []byte {
	if value := members.Value(root, name); value != nil {
		return withMember(root, name, value)
	}
	return root
}
