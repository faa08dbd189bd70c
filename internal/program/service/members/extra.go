package members

import (
	"reflect"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/value"
)

// OpenForm is a Form that also has the fields of types with their own methods, which may read other members.
type OpenForm struct {
	*Form
	Custom bool // there is such a type
	root   reflect.Type
}

// Open returns the open form of a type.
func Open(t reflect.Type, stored Stored) OpenForm { return Layout(nil).Open(t, stored) }

// isClosed reports whether the fields of a type are left out, because it has its own methods.
func (m *maker) isClosed(t reflect.Type) bool {
	if !m.open || t == reflect.TypeFor[time.Time]() {
		return isCustom(t)
	}
	m.custom = m.custom || isCustom(t)
	return false
}

// Wildcard is the last name in the path of a value that takes all members, such as a map.
const Wildcard = "*"

// pathsMax bounds the paths of a type, whose number may grow exponentially with its depth. The deepest are left out.
const pathsMax = 2000

// MayBeCut reports whether a result of Paths may lack fields because of their number.
func MayBeCut(paths []string) bool { return len(paths) >= pathsMax }

// Paths returns the paths of the fields. It enters a struct that contains itself twice.
func (f OpenForm) Paths() (paths []string) {
	type place struct {
		form   *Form
		of     reflect.Type
		prefix string
		outer  []*Form
	}

	for next := []place{{form: f.Form, of: f.root}}; len(next) > 0 && len(paths) < pathsMax; next = next[1:] {
		at := next[0]
		for at.form != nil && at.form.kind != object {
			at.form = at.form.element
		}
		if at.form == nil {
			if at.of.Kind() == reflect.Map || at.of.Kind() == reflect.Interface {
				paths = append(paths, at.prefix+Wildcard)
			}
			continue
		}

		// Stop at a struct that the path has entered twice already.
		if first := slices.Index(at.outer, at.form); slices.Contains(at.outer[first+1:], at.form) {
			continue
		}

		outer := append(slices.Clip(at.outer), at.form)
		for _, field := range at.form.fields {
			paths = append(paths, at.prefix+field.name)
			next = append(next, place{field.inner(), field.source.Type, at.prefix + field.name + ".", outer})
		}
	}
	return paths
}

// inner returns the form of the field's value. A Map or List has its entries in it, unless they are stored separately.
func (f *field) inner() *Form {
	if f.entries != nil {
		return f.entries
	}
	return f.form
}

// Extra is a member of a text for which a type has no field.
type Extra struct {
	Path    string
	Offset  int      // of its name in the text
	Absent  []string // the paths of the fields that its object lacks; it may have been renamed to one
	Clashes bool     // it differs only in case from another member, and one overwrites the other
}

// Extras returns the first member at each path that is not zero and has no field. The text is valid JSON.
// Within a struct that contains itself, all deeper levels have the paths of the second, which is the last one of Paths.
func (f *Form) Extras(text []byte) []Extra {
	s := extraSearch{size: cap(text), seen: map[string]bool{}}
	s.value(f, text, "")
	return s.found
}

// Substitutes is Extras for the members whose struct lacks a field that the type's own values always have. Absent has
// only such fields.
func (f *Form) Substitutes(text []byte) []Extra {
	if f.Knows(text) {
		return nil
	}
	s := extraSearch{size: cap(text), seen: map[string]bool{}, needsGap: true}
	s.value(f, text, "")
	return s.found
}

type extraSearch struct {
	needsGap bool // see Substitutes

	size  int // the capacity of the text, from which that of a part differs by its offset
	seen  map[string]bool
	found []Extra
	outer []level // the structs around the present value
}

// level is a struct in a text, with the path that leads to it.
type level struct {
	form   *Form
	prefix string
}

// enter searches the members of a struct. At its third level, the search goes back to the path of the second.
func (x *extraSearch) enter(f *Form, all []member, prefix string) {
	outer := x.outer
	isSame := func(l level) bool { return l.form == f }
	afterFirst := slices.IndexFunc(outer, isSame) + 1
	if second := slices.IndexFunc(outer[afterFirst:], isSame); second >= 0 {
		x.outer = slices.Clip(outer[:afterFirst+second+1])
	} else {
		x.outer = append(outer, level{f, prefix})
	}
	x.members(f, all, x.outer[len(x.outer)-1].prefix)
	x.outer = outer
}

func (x *extraSearch) value(f *Form, text []byte, prefix string) {
	s := scanner{text: text}
	switch {
	case f == nil:
	case f.kind == list && s.next('['):
		for _, item := range s.listItems() {
			x.value(f.element, item, prefix)
		}
	case f.kind == table && s.next('{'):
		for _, m := range s.objectMembers() {
			x.value(f.element, m.value, prefix)
		}
	case f.kind == object && s.next('{'):
		x.enter(f, s.objectMembers(), prefix)
	}
}

func (x *extraSearch) members(f *Form, all []member, prefix string) {
	taken := make([]*member, len(f.fields)) // of members that differ in case, the exact one has the field
	for n := range all {
		if at := f.find(all[n].name, n); at >= 0 && (taken[at] == nil || f.fields[at].name == string(all[n].name)) {
			taken[at] = &all[n]
		}
	}
	for n, m := range all {
		if at := slices.Index(taken, &all[n]); at >= 0 {
			x.value(f.fields[at].inner(), m.value, prefix+f.fields[at].name+".")
		} else if path := prefix + string(m.name); !x.seen[path] && !m.isZero() {
			x.add(Extra{path, x.size - cap(m.text) + len(`"`), x.absent(f, taken, prefix), f.find(m.name, n) >= 0})
		}
	}
}

func (x *extraSearch) add(e Extra) {
	if !x.needsGap || len(e.Absent) > 0 {
		x.seen[e.Path] = true
		x.found = append(x.found, e)
	}
}

func (x *extraSearch) absent(f *Form, taken []*member, prefix string) (paths []string) {
	for n, m := range taken {
		if m == nil && (!x.needsGap || f.fields[n].expected) {
			paths = append(paths, prefix+f.fields[n].name)
		}
	}
	return paths
}

// isZero reports whether the value of a member is the zero of some type.
func (m *member) isZero() bool {
	return string(value.Canonical(slices.Concat([]byte("{"), m.text, []byte("}")), &value.Type{Struct: true})) == "{}"
}
