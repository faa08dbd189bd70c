package service

import (
	"context"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/entries"
	"github.com/holdfast-io/holdfast/internal/program/service/members"
)

// This file finds the entries of a field whose name has changed only in case (docs/adr/0168). They stay under their
// stored name, since a large map cannot be written again in one record. The root keeps that spelling too. Thus it
// tells them from entries that the state has left behind, which must not return when the field becomes empty.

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
