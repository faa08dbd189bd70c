// Package value compares JSON texts by the values that they spell.
//
// Spacing, the order of members, escapes and the notation of numbers do not count. With a Type,
// neither do the fields of structs that are zero, the case of their names, and the notation of
// times. Entries of maps always count.
//
// Invariants:
//
//  1. Two texts have the same canonical text exactly if Differences finds none.
//  2. The canonical text of a value does not change when its type gains or loses fields that are
//     zero, orders them anew, or changes the case of their names.
//  3. The canonical text is stored, as a part of hashes. It never changes.
//  4. Numbers keep all of their digits.
package value

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"time"
)

// Type says which objects of a value are structs. A nil Type has none.
type Type struct {
	Struct  bool
	Fields  []Field // of a struct
	Element *Type   // of a list or a map
	Time    bool
}

// Field is a field of a struct.
type Field struct {
	Name string
	Key  string // its name in canonical texts: in lower case, unless another field has that name, too
	Type *Type
	Zero string // the canonical text of its zero value
}

// field returns the field into which encoding/json decodes a member, or nil. The type may be nil.
func (t *Type) field(quoted []byte) *Field {
	if t == nil || !t.Struct {
		return nil
	}
	for n := range t.Fields {
		if t.Fields[n].Name == string(quoted[1:len(quoted)-1]) {
			return &t.Fields[n]
		}
	}
	name := unquote(quoted)
	n := slices.IndexFunc(t.Fields, func(f Field) bool { return f.Name == name })
	if n < 0 {
		n = slices.IndexFunc(t.Fields, func(f Field) bool { return strings.EqualFold(f.Name, name) })
	}
	if n < 0 {
		return nil
	}
	return &t.Fields[n]
}

// Value is a JSON value. The zero Value stands for an empty body.
type Value struct {
	text  []byte  // as it was spelt; of a scalar that is normal, the canonical text
	items []Value // of an object or a list
	typ   *Type

	// Of a member of an object.
	name  string // Field.Key, or the name itself
	field *Field // nil: an entry of a map, or unknown to its struct
}

// Of returns the value of a JSON text or an empty body. It reports false for anything else.
func Of(text []byte, t *Type) (v Value, ok bool) {
	if v, ok = parse(text, t); ok {
		v.normalise()
	}
	return v, ok
}

// Canonical returns the canonical text of a JSON text, and any other bytes as they are.
func Canonical(text []byte, t *Type) []byte {
	v, ok := Of(text, t)
	if !ok {
		return text
	}
	return v.Bytes()
}

// Bytes returns the canonical text.
func (v *Value) Bytes() []byte { return v.append(make([]byte, 0, len(v.text))) }

// String returns the canonical text.
func (v *Value) String() string { return string(v.Bytes()) }

// lead returns the first byte of the text, which tells the kinds of values apart.
func (v *Value) lead() byte {
	if len(v.text) == 0 {
		return 0
	}
	return v.text[0]
}

func (v *Value) isScalar() bool { return v.lead() != '{' && v.lead() != '[' }

func (v *Value) isStruct() bool { return v.lead() == '{' && v.typ != nil && v.typ.Struct }

func (v *Value) append(b []byte) []byte { return v.appendWith(b, false, (*Value).append) }

// show is append with the names of fields in their own case, for people.
func (v *Value) show(b []byte) []byte { return v.appendWith(b, true, (*Value).show) }

func (v *Value) shownName() string {
	if v.field != nil {
		return v.field.Name
	}
	return v.name
}

// appendWith appends a value, and lets a function append its items.
func (v *Value) appendWith(b []byte, shown bool, item func(*Value, []byte) []byte) []byte {
	if v.isScalar() {
		return append(b, v.text...)
	}
	b = append(b, v.lead())
	for n := range v.items {
		if n > 0 {
			b = append(b, ',')
		}
		if m := &v.items[n]; v.lead() == '{' && shown {
			b = append(appendString(b, m.shownName()), ':')
		} else if v.lead() == '{' {
			b = append(appendString(b, m.name), ':')
		}
		b = item(&v.items[n], b)
	}
	return append(b, v.text[len(v.text)-1])
}

// normalise spells scalars in one way, sorts members, and removes fields that are zero.
func (v *Value) normalise() {
	for n := range v.items {
		v.items[n].normalise()
	}
	switch lead := v.lead(); {
	case lead == '{':
		slices.SortStableFunc(v.items, func(a, b Value) int { return strings.Compare(a.name, b.name) })
		if v.isStruct() && !v.repeatsName() {
			v.items = slices.DeleteFunc(v.items, func(m Value) bool { return m.isZero() })
		}
	case lead == '"' && v.typ != nil && v.typ.Time:
		var at time.Time
		if json.Unmarshal(v.text, &at) == nil {
			v.text = appendString(nil, at.Format(time.RFC3339Nano))
		}
	case lead == '"' && bytes.IndexByte(v.text, '\\') >= 0:
		v.text = appendString(nil, unquote(v.text))
	case lead == '-' || '0' <= lead && lead <= '9':
		v.text = normalNumber(v.text)
	}
}

// repeatsName reports whether a sorted object has a name twice. A zero may then replace a value.
func (v *Value) repeatsName() bool {
	for n := 1; n < len(v.items); n++ {
		if v.items[n].name == v.items[n-1].name {
			return true
		}
	}
	return false
}

// isZero reports whether a normal member of a struct means the same as its absence.
func (v *Value) isZero() bool {
	switch {
	case v.field == nil:
		return v.looksZero()
	case v.isScalar():
		return string(v.text) == v.field.Zero || string(v.text) == "null"
	}
	return v.field.Zero != "null" && len(v.items) < len(v.field.Zero) && v.String() == v.field.Zero
}

// looksZero reports whether a value is the zero of some type. It decides about a field that its struct has lost.
func (v *Value) looksZero() bool {
	switch string(v.text) {
	case "null", "false", "0", `""`, `"0001-01-01T00:00:00Z"`:
		return true
	}
	return !v.isScalar() && (len(v.items) == 0 || v.lead() == '{' && !slices.ContainsFunc(v.items, func(m Value) bool { return !m.looksZero() }))
}
