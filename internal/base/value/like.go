package value

import (
	"bytes"
	"slices"
)

// isMark reports whether a value has the form of the strings that stand for parts in an outline.
func (v *Value) isMark() bool {
	sum := len(v.text) - len(`01234567)"`)
	return sum > 0 && bytes.HasSuffix(v.text, []byte(`)"`)) && bytes.HasSuffix(v.text[:sum], []byte(" bytes, ")) && bytes.Contains(v.text, []byte("… ("))
}

// OutlineLike returns JSON in which strings stand for the same parts of a value as in an earlier outline. Unlike
// in Outline, a part keeps its form when others grow, so the two differ only where the values do. Both must be from Of.
func OutlineLike(v, earlier Value) []byte {
	switch {
	case earlier.isMark() && !bytes.Equal(v.text, earlier.text) && v.size >= markBytes:
		return mark(&v)
	case v.isScalar() || v.lead() != earlier.lead():
		return v.show(nil)
	}
	position := -1
	return v.appendWith(nil, true, func(item *Value, b []byte) []byte {
		position++
		return append(b, OutlineLike(*item, *earlier.counterpart(item, position))...)
	})
}

// counterpart returns the item that has the name of a member, or the position of an element, of another value.
func (v *Value) counterpart(item *Value, position int) *Value {
	if v.lead() == '{' {
		position = slices.IndexFunc(v.items, func(own Value) bool { return own.name == item.name })
	}
	if position < 0 {
		return &Value{}
	}
	return itemAt(v.items, position)
}
