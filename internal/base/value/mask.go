package value

import (
	"fmt"
	"slices"
	"strings"
)

// Mask names the parts of a value that do not count. Each is Whole, or a path of fields such as Lines.Price, which
// passes through lists and maps.
type Mask []string

// Whole is the path of the value itself.
const Whole = "*"

// NewMask returns the mask with the fields that paths name in any case. The error names the first path that
// the type lacks, and the mask then has the others.
func NewMask(t *Type, paths []string) (m Mask, first error) {
	for _, path := range paths {
		exact, err := t.spell(path)
		if err == nil {
			m = append(m, exact)
		} else if first == nil {
			first = err
		}
	}
	return m, first
}

// nestingMax bounds the lists and maps around a struct. A list may be its own element.
const nestingMax = 16

// spell returns a path with the names of its fields. The type may be nil.
func (t *Type) spell(path string) (string, error) {
	if path == Whole {
		return path, nil
	}
	names := strings.Split(path, ".")
	for n, name := range names {
		for level := 0; t.element() != nil && level < nestingMax; level++ {
			t = t.Element
		}
		f := t.field(appendString(nil, name), 0)
		if f == nil {
			return "", fmt.Errorf("it has no field %q%s", path, t.fieldNames())
		}
		names[n], t = f.Name, f.Type
	}
	return strings.Join(names, "."), nil
}

// fieldNames returns the end of an error about a missing field. The type may be nil.
func (t *Type) fieldNames() string {
	if t == nil || len(t.Fields) == 0 {
		return ""
	}
	names := make([]string, len(t.Fields))
	for n := range t.Fields {
		names[n] = t.Fields[n].Name
	}
	return "; the names in JSON are " + strings.Join(names, ", ")
}

// CoversAll reports whether no part of a value counts.
func (m Mask) CoversAll() bool { return slices.Contains(m, Whole) }

// Covers reports whether a Difference.Field does not count.
func (m Mask) Covers(field string) bool {
	path := strings.TrimPrefix(strings.ReplaceAll(field, "[]", ""), ".") + "."
	return slices.ContainsFunc(m, func(part string) bool { return part == Whole || strings.HasPrefix(path, part+".") })
}

// Rest returns the canonical text of the parts of a value that count. The value must be from Of.
func (m Mask) Rest(v Value) []byte {
	if m.CoversAll() {
		return nil
	}
	v = m.without(v)
	return v.Bytes()
}

// without returns a value without the masked fields. A struct that is zero then is left out as well.
func (m Mask) without(v Value) Value {
	if len(m) == 0 || v.isScalar() {
		return v
	}
	items := make([]Value, 0, len(v.items))
	for _, item := range v.items {
		switch {
		case !v.isStruct():
			items = append(items, m.without(item))
		case !slices.Contains(m, item.shownName()):
			items = append(items, m.below(item.shownName()).without(item))
		}
	}
	v.items = items
	v.normalise()
	return v
}

// below returns the mask of a field.
func (m Mask) below(field string) (inner Mask) {
	for _, path := range m {
		if rest, ok := strings.CutPrefix(path, field+"."); ok {
			inner = append(inner, rest)
		}
	}
	return inner
}
