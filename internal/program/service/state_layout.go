package service

import (
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/entries"
	"github.com/holdfast-io/holdfast/internal/program/service/members"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
)

// The stored entries of a state do not show whether a migration has converted them, or has left them behind.
// So the field log records a layout for each version of a kind (docs/design/changing-types.md#migrations).

// holder is the sort of a field in the type of a state. The texts are stored.
type holder string

const (
	noHolder    holder = "" // the type lacks the field
	mapHolder   holder = "map "
	listHolder  holder = "list "
	plainHolder holder = "field " // its value is in the root
)

// Each layout has one of these paths.
const (
	lazyPath  = "lazy"  // the version has MigrateEntry, so its states may have entries of older versions
	wholePath = "whole" // all entries of its states have that version, whichever has written them
)

// storedHolder returns the sort of field that has stored some entries.
func storedHolder(stored msg.Fields, name string) holder {
	if stored.IsList(name) {
		return listHolder
	}
	return mapHolder
}

// heldField is a field in the type of a state.
type heldField struct {
	name   string
	holder holder
}

// heldFields returns the maps and lists of the state, in the order of its plan, and then its other fields.
func (k *Kind) heldFields() (fields []heldField) {
	for _, f := range k.plan.Fields {
		held := heldField{f.Name, mapHolder}
		if _, isList, _ := k.fieldOf.Element(k.state.Field(f.Index).Type); isList {
			held.holder = listHolder
		}
		fields = append(fields, held)
	}
	if k.members == nil {
		return fields
	}
	for _, name := range k.members.Names() {
		if !slices.ContainsFunc(fields, func(f heldField) bool { return f.name == name }) {
			fields = append(fields, heldField{name, plainHolder})
		}
	}
	return fields
}

func (c *stateCodec) holderOf(name string) holder {
	for _, f := range c.held {
		if f.name == name {
			return f.holder
		}
	}
	return noHolder
}

// hasStrays reports whether entries are stored under the name of a field of another sort.
func (c *stateCodec) hasStrays(stored msg.Fields) bool {
	if stored == nil {
		return false
	}
	for _, f := range c.held {
		if stored.Len(f.name) > 0 && storedHolder(stored, f.name) != f.holder {
			return true
		}
	}
	return false
}

// layoutPaths returns the layout of the present version, sorted.
func (c *stateCodec) layoutPaths() []string {
	paths := []string{wholePath}
	if c.options.MigrateEntry != nil {
		paths[0] = lazyPath
	}
	for _, f := range c.held {
		if f.holder != plainHolder || c.options.Version > 0 { // only a migration leaves entries behind
			paths = append(paths, string(f.holder)+f.name)
		}
	}
	slices.Sort(paths)
	return paths
}

// layout has the paths of all programs that have had one version. It is empty if only release 0.4.0 or earlier has
// served that version.
type layout []string

// layoutOf returns the layout of the version of a stored state.
func (c *stateCodec) layoutOf(stored *msg.Snapshot) layout {
	paths := c.recordedLayout(stored.FieldLog(), int(stored.StateVersion))
	if int(stored.StateVersion) == c.options.Version {
		paths = append(paths, c.layoutPaths()...)
	}
	return paths
}

// recordedLayout returns the layout of a version, with the spellings of the type beside the recorded ones.
func (c *stateCodec) recordedLayout(log *msg.FieldLog, version int) layout {
	paths := log.At(msg.LayoutSlot(c.Name, version), msg.AnyTime)
	for _, path := range paths {
		if sort, name := splitLayoutPath(path); sort != noHolder && c.declaredName(name) != name {
			paths = append(paths, string(sort)+c.declaredName(name))
		}
	}
	return paths
}

func splitLayoutPath(path string) (sort holder, name string) {
	n := strings.IndexByte(path, ' ') + 1
	return holder(path[:n]), path[n:]
}

func (l layout) hasName(name string) bool {
	return l.has(plainHolder, name) || l.has(mapHolder, name) || l.has(listHolder, name)
}

func (l layout) isKnown() bool { return len(l) > 0 }

func (l layout) isLazy() bool { return slices.Contains(l, lazyPath) }

func (l layout) has(h holder, name string) bool { return slices.Contains(l, string(h)+name) }

// isLeftover reports whether the entries of a field are no part of their state. A migration by release 0.4.0 or
// earlier has left such entries behind when it gave the field another sort.
func (l layout) isLeftover(stored *msg.Snapshot, name string) bool {
	if !shape.IsJSON(stored.Root.ContentType) || isInline(stored.Root.Body, name) {
		return true
	}
	if l.isLazy() || l.has(storedHolder(stored.Fields, name), name) {
		return false
	}
	return l.hasName(name) && entries.VersionOf(entries.First(stored.Fields, name)) < int(stored.StateVersion)
}

// isInline reports whether the value of a field is in a root. A Map or List has null there.
func isInline(root []byte, name string) bool {
	value := members.Value(root, name)
	return value != nil && string(value) != "null"
}
