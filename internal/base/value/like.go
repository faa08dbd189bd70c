package value

import (
	"bytes"
	"regexp"
	"slices"
)

// markEnd matches the end of a string that stands for a part in an outline.
var markEnd = regexp.MustCompile(`… \(\d+ bytes, [0-9a-f]{8}\)"$`)

// OutlineLike returns JSON in which strings stand for the same parts of a value as in an earlier outline. Unlike
// in Outline, a part keeps its form when others grow, so the two differ only where the values do. Both must be from Of.
func OutlineLike(v, earlier Value) []byte {
	switch {
	case earlier.lead() == '"' && markEnd.Match(earlier.text) && !bytes.Equal(v.text, earlier.text) && v.size >= markBytes:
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
