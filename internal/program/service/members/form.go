package members

import (
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/holdfast-io/holdfast/internal/base/gojson"
)

// Form describes the members that values of a type have in JSON. It is safe for
// concurrent use. A nil Form belongs to a type without structs, which has all members.
type Form struct {
	kind     kind
	fields   []field // of a struct
	element  *Form   // of a list or a map
	required int     // the fields that are not optional

	variant func(text []byte) *Form // of a union: the form of one value
}

type kind uint8

const (
	object kind = iota // a struct
	list               // a slice or an array
	table              // a map
	union              // see Union
)

// field is a known member.
type field struct {
	name    string
	aliases []string // its names with each release of Go, if they differ
	source  reflect.StructField
	lead    string // name and colon, as encoding/json writes them
	form    *Form
	entries *Form // of the entries of a Map or List, which are stored separately
	value   bool  // a struct, not a pointer: if it is omitted, it is zero and not deleted
	dropped bool  // known, and removed from stored values

	optional bool // the type may leave it out
	expected bool // it is not optional, and neither a pointer nor embedded through one
	quoted   bool // it has the option "string"
}

// Stored reports whether a type is a collection whose entries are stored one by one, and
// returns the type of its elements.
type Stored func(t reflect.Type) (element reflect.Type, list, ok bool)

// Of returns the form of a type. Fields tagged `holdfast:"volatile"` are known
// and not stored.
func Of(t reflect.Type, stored Stored) *Form { return Layout(nil).Of(t, stored) }

// detached returns a copy of a form, which may be nil. All uses of a type share its form, so only a copy may change.
func (f *Form) detached() *Form {
	if f == nil {
		return nil
	}
	return &Form{kind: f.kind, fields: slices.Clone(f.fields), element: f.element, required: f.required, variant: f.variant}
}

// detach replaces a part of a form by a copy, and returns that.
func detach(part **Form) *Form {
	*part = (*part).detached()
	return *part
}

// maker makes the forms of a type and the types in it.
type maker struct {
	layout Layout // may be nil
	stored Stored
	made   map[reflect.Type]*Form
	opaque map[reflect.Type]bool // by type: it contains no struct
	open   bool                  // see Open
	custom bool                  // with open: a type has its own methods
}

var customs = []reflect.Type{
	reflect.TypeFor[json.Marshaler](), reflect.TypeFor[json.Unmarshaler](),
	reflect.TypeFor[encoding.TextMarshaler](), reflect.TypeFor[encoding.TextUnmarshaler](),
}

// isCustom reports whether a type has its own methods for encoding or decoding.
func isCustom(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return slices.ContainsFunc(customs, p.Implements) || gojson.HasNewMarshaler(p) || gojson.HasNewUnmarshaler(p)
}

// findOpaque reports whether a type contains no struct with members.
func (m *maker) findOpaque(t reflect.Type) (opaque bool) {
	if known, ok := m.opaque[t]; ok {
		return known
	}
	m.opaque[t] = true // a recursive use adds nothing
	switch {
	case m.isUnion(t):
		opaque = false
	case m.isClosed(t):
		return true
	case t.Kind() == reflect.Struct:
		opaque = false
	case hasElement(t):
		opaque = m.findOpaque(t.Elem())
	default:
		opaque = true
	}
	m.opaque[t] = opaque
	return opaque
}

func hasElement(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return true
	}
	return false
}

func (m *maker) form(t reflect.Type) *Form {
	t = gojson.Indirect(t)
	if f, ok := m.made[t]; ok {
		return f
	}
	if m.findOpaque(t) {
		return nil
	}
	if m.isUnion(t) {
		return m.unionForm(t)
	}
	f := &Form{}
	m.made[t] = f
	switch t.Kind() {
	case reflect.Struct:
		f.fields = m.fields(m.layout.apply(t))
		for n := range f.fields {
			if !f.fields[n].optional {
				f.required++
			}
		}
	case reflect.Map:
		f.kind, f.element = table, m.form(t.Elem())
	default:
		f.kind, f.element = list, m.form(t.Elem())
	}
	return f
}

// fields returns the members of a struct, the least nested ones first. Each has the place of the first claim to its name.
func (m *maker) fields(t reflect.Type) []field {
	known := slices.Clone(declaredMembers(t))
	for n := range known {
		m.addForm(&known[n])
	}
	return known
}

// declared has the result of declaredMembers by reflect.Type. The types of an SDK share most of their structs.
var declared sync.Map

// declaredMembers is fields without the forms of the members.
func declaredMembers(t reflect.Type) (known []field) {
	if found, ok := declared.Load(t); ok {
		return found.([]field)
	}

	all := gojson.DeclaredFields(t, adjustRole)
	slices.SortStableFunc(all, gojson.ByDepth)
	unlisted := map[string]*gojson.Field{}
	for i, f := range all {
		if f.Role == gojson.Written {
			unlisted[f.Member] = &all[i]
		}
	}
	for _, f := range all {
		if written := unlisted[f.Member]; written != nil && f.ClaimsName() {
			known = append(known, newField(written))
			delete(unlisted, f.Member)
		}
	}

	declared.Store(t, known)
	return known
}

// adjustRole makes a volatile field one member, even if it is skipped or embedded, and leaves out the fields that no
// decoder can set. The paths of the members are stored, so this rule must not change.
func adjustRole(f *gojson.Field) {
	if isVolatile(f.StructField) {
		f.Role = gojson.Written
	}
	isSettable := f.IsExported() || f.Anonymous && f.Type.Kind() == reflect.Struct
	if f.Role == gojson.Written && !isSettable {
		f.Role = gojson.Unexported
	}
}

func isVolatile(f reflect.StructField) bool { return f.Tag.Get("holdfast") == "volatile" }

func newField(f *gojson.Field) field {
	c := field{name: f.Member, source: f.StructField, lead: lead(f.Member), dropped: isVolatile(f.StructField)}
	c.optional = c.dropped || strings.Contains(f.Options, "omit")
	c.expected = !c.optional && !hasPointer(f)
	if here, other := gojson.Names(f.StructField); here != other {
		c.aliases = []string{here, other}
	}
	c.quoted = strings.Contains(f.Options, "string")
	return c
}

// hasPointer reports whether a field, or a field that it is promoted from, is a pointer. The field may be nil.
func hasPointer(f *gojson.Field) bool {
	return f != nil && (f.Type.Kind() == reflect.Pointer || hasPointer(f.Outer))
}

// addForm gives a field the form of its value or its entries.
func (m *maker) addForm(c *field) {
	t := c.source.Type
	element, isList, stored := m.stored(t)
	switch {
	case stored:
		if inner := m.form(element); inner != nil {
			c.entries = &Form{kind: table, element: inner}
			if isList {
				c.entries.kind = list
			}
		}
	case !c.dropped && !c.quoted:
		c.form, c.value = m.form(t), t.Kind() == reflect.Struct
	}
}

// lead returns a name and its colon as encoding/json writes them.
func lead(name string) string {
	quoted, err := json.Marshal(name)
	if err != nil { // a string always has a JSON form
		return strconv.Quote(name) + ":"
	}
	return string(quoted) + ":"
}

// find returns the index of a known member, or -1. It looks first at the expected index.
// As in encoding/json, an exact match precedes one that differs in case.
func (f *Form) find(name []byte, expected int) int {
	if expected < len(f.fields) && f.fields[expected].name == string(name) {
		return expected
	}
	for i := range f.fields {
		if f.fields[i].name == string(name) {
			return i
		}
	}
	for i := range f.fields {
		if strings.EqualFold(f.fields[i].name, string(name)) && !f.fields[i].dropped {
			return i
		}
	}
	for i := range f.fields {
		if slices.Contains(f.fields[i].aliases, string(name)) {
			return i
		}
	}
	return -1
}

// Entries returns the form of the entries of a Map or List field of the type.
func (f *Form) Entries(name string) *Form {
	if f != nil && f.kind == object {
		for i := range f.fields {
			if f.fields[i].name == name && f.fields[i].entries != nil {
				return f.fields[i].entries.element
			}
		}
	}
	return nil
}

// Names returns the names of the members of a struct.
func (f *Form) Names() (names []string) {
	for i := range f.fields {
		if !f.fields[i].dropped {
			names = append(names, f.fields[i].name)
		}
	}
	return names
}

// Drop marks a member for removal that the type does not have any more. The path has
// names separated by dots; it passes through lists and maps. Other uses of the same Go type keep the member.
func (f *Form) Drop(path string) error {
	at, names := f, strings.Split(path, ".")
	for i, name := range names {
		for at != nil && at.kind != object {
			at = detach(&at.element)
		}
		if at == nil {
			return fmt.Errorf("%s has no fields that are known here", cmp.Or(strings.Join(names[:i], "."), "the type"))
		}
		place := slices.IndexFunc(at.fields, func(f field) bool { return f.name == name && !f.dropped })
		switch last := i == len(names)-1; {
		case last && place >= 0:
			return fmt.Errorf("the type has a field %s; remove it there first", path)
		case last:
			at.fields = append(at.fields, field{name: name, lead: lead(name), dropped: true})
			return nil
		case place < 0:
			return fmt.Errorf("the type has no field %s; drop that as a whole", strings.Join(names[:i+1], "."))
		case at.fields[place].entries != nil:
			at = detach(&at.fields[place].entries)
		default:
			at = detach(&at.fields[place].form)
		}
	}
	return nil
}
