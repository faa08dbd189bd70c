package value

import "bytes"

// This file finds the addresses in the JSON of an input. An address names the affinity of its kind, which a
// move may change, so that member does not count when a step is compared with its journal.

// address is the place of a holdfast.Address in a text of encoding/json.
type address struct {
	kind       []byte // with its quotes
	start, end int    // of its affinity, with the comma and the name of the member; equal if it has none
}

const affinityMember = `,"Affinity":`

// addressesIn returns the addresses of a text, in order. A string cannot contain one, because its quotes are escaped.
func addressesIn(text []byte) (list []address) {
	const first = `"Kind":"`
	for at := 0; ; {
		next := bytes.Index(text[at:], []byte(first))
		if next < 0 {
			return list
		}
		kind := at + next + len(first) - 1
		at = afterString(text, kind)
		key := afterMember(text, at, `,"Key":`)
		handler := afterMember(text, key, `,"Handler":`)
		if at < key && key < handler {
			list = append(list, address{text[kind:at], handler, afterMember(text, handler, affinityMember)})
		}
	}
}

// afterMember returns the end of a member with a string as its value, or at if that does not begin there.
func afterMember(text []byte, at int, name string) int {
	if !bytes.HasPrefix(text[at:], []byte(name+`"`)) {
		return at
	}
	return afterString(text, at+len(name))
}

// afterString returns the end of the string whose first quote is at an offset.
func afterString(text []byte, at int) int {
	for at++; at < len(text); at++ {
		switch text[at] {
		case '\\':
			at++
		case '"':
			return at + 1
		}
	}
	return len(text)
}

// WithAffinity returns a text in which the addresses of a kind have another affinity. Both have their quotes.
// A nil kind means all, and a nil affinity none.
func WithAffinity(text, kind, affinity []byte) []byte {
	var changed []byte
	done := 0
	for _, a := range addressesIn(text) {
		if kind != nil && !bytes.Equal(kind, a.kind) {
			continue
		}
		changed = append(changed, text[done:a.start]...)
		if affinity != nil {
			changed = append(append(changed, affinityMember...), affinity...)
		}
		done = a.end
	}
	if done == 0 {
		return text
	}
	return append(changed, text[done:]...)
}

// AddressKinds returns the kind of each address in a text, with its quotes.
func AddressKinds(text []byte) (kinds [][]byte) {
	for _, a := range addressesIn(text) {
		kinds = append(kinds, a.kind)
	}
	return kinds
}

// Affinities returns the affinities that a text or an outline names, with their quotes.
func Affinities(text []byte) (names [][]byte) {
	for _, rest := range bytes.Split(text, []byte(affinityMember[1:]))[1:] {
		names = append(names, rest[:afterString(rest, 0)])
	}
	return names
}
