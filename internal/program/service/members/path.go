package members

import (
	"slices"
	"strings"
)

// Has reports whether a text has a member for the field at a path. In a list or map, one element is enough.
func (f *Form) Has(text []byte, path string) bool {
	s := scanner{text: text}
	switch {
	case f == nil:
	case f.kind == list && s.next('['):
		return slices.ContainsFunc(s.listItems(), func(item []byte) bool { return f.element.Has(item, path) })
	case f.kind == table && s.next('{'):
		return slices.ContainsFunc(s.objectMembers(), func(m member) bool { return f.element.Has(m.value, path) })
	case f.kind == object && s.next('{'):
		name, rest, isNested := strings.Cut(path, ".")
		at := f.find([]byte(name), 0)
		return at >= 0 && slices.ContainsFunc(s.objectMembers(), func(m member) bool {
			return f.find(m.name, at) == at && (!isNested || f.fields[at].inner().Has(m.value, rest))
		})
	}
	return false
}

// Spelling returns the name of the member of an object that a field would read, or "" if there is none. As in
// encoding/json, an exact match precedes one that differs in case.
func Spelling(object []byte, name string) (found string) {
	s := scanner{text: object}
	if !s.next('{') {
		return ""
	}
	for more := !s.next('}'); more; more = s.more('}') {
		if other := s.name(); string(other) == name {
			return name
		} else if strings.EqualFold(string(other), name) {
			found = string(other)
		}
		s.skip()
	}
	return found
}

// Respell returns an object in which the member that Spelling finds has exactly the name.
func Respell(object []byte, name string) []byte {
	old := Spelling(object, name)
	if old == "" || old == name {
		return object
	}
	s := scanner{text: object}
	s.next('{')
	to := []byte{'{'}
	for n, m := range s.objectMembers() {
		to = comma(to, n)
		if string(m.name) == old {
			to = append(append(to, lead(name)...), m.value...)
		} else {
			to = append(to, m.text...)
		}
	}
	return append(to, '}')
}
