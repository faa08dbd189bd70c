package members

import (
	"bytes"
	"iter"
	"slices"
)

// Carry returns fresh with the members of stored that the type does not have. Both are
// texts of the type, and fresh replaces stored. If there are no such members, the result
// is fresh itself.
//
// A member stays in its object. For a struct field that is the object in the same field;
// for an entry of a map, the one with the same key; for an item of a list, see pair. The
// members of a deleted object are deleted.
func (f *Form) Carry(stored, fresh []byte) []byte {
	if f.Knows(stored) {
		return fresh
	}
	return f.merge(nil, stored, fresh)
}

// member is a member of an object as it is written.
type member struct {
	name  []byte // without quotes and escapes
	text  []byte // name, colon and value
	value []byte
}

// merge appends fresh, with the members of stored that the type does not have.
func (f *Form) merge(to, stored, fresh []byte) []byte {
	if f == nil || f.Knows(stored) {
		return append(to, fresh...)
	}
	before, after := scanner{text: stored}, scanner{text: fresh}
	switch {
	case f.kind == union && f.variant(stored) == f.variant(fresh):
		return f.variant(fresh).merge(to, stored, fresh)
	case f.kind == list && before.next('[') && after.next('['):
		return f.mergeItems(to, before.listItems(), after.listItems())
	case f.kind == table && before.next('{') && after.next('{'):
		return f.mergeEntries(to, before.objectMembers(), after.objectMembers())
	case f.kind == object && before.next('{') && after.next('{'):
		return f.mergeMembers(to, before.objectMembers(), after.objectMembers())
	}
	return append(to, fresh...)
}

// listItems returns the items of a list whose bracket was skipped.
func (s *scanner) listItems() (items [][]byte) {
	for more := !s.next(']'); more; more = s.more(']') {
		s.space()
		begin := s.at
		s.skip()
		items = append(items, bytes.TrimSpace(s.text[begin:s.at]))
	}
	return items
}

// objectMembers returns the members of an object whose brace was skipped.
func (s *scanner) objectMembers() (members []member) {
	for more := !s.next('}'); more; more = s.more('}') {
		members = append(members, s.nextMember())
	}
	return members
}

// nextMember returns a member of an object, and skips it.
func (s *scanner) nextMember() member {
	begin := s.at
	m := member{name: s.name()}
	s.space()
	value := s.at
	s.skip()
	m.text, m.value = bytes.TrimSpace(s.text[begin:s.at]), bytes.TrimSpace(s.text[value:s.at])
	return m
}

func (f *Form) mergeEntries(to []byte, stored, fresh []member) []byte {
	before := make(map[string][]byte, len(stored))
	for _, m := range stored {
		before[string(m.name)] = m.value
	}
	to = append(to, '{')
	for i, m := range fresh {
		to = append(comma(to, i), m.text[:len(m.text)-len(m.value)]...)
		to = f.element.merge(to, before[string(m.name)], m.value)
	}
	return append(to, '}')
}

// comma appends a comma unless count is 0.
func comma(to []byte, count int) []byte {
	if count > 0 {
		return append(to, ',')
	}
	return to
}

// mergeMembers writes the members in the order of stored, so that an unchanged value has
// the same text.
func (f *Form) mergeMembers(to []byte, stored, fresh []member) []byte {
	now, seen := make([]*member, len(f.fields)), make([]bool, len(f.fields)) // by field
	for i := range fresh {
		if found := f.find(fresh[i].name, i); found >= 0 {
			now[found] = &fresh[i]
		}
	}
	to, count := append(to, '{'), 0
	for _, m := range stored {
		found := f.find(m.name, count)
		switch {
		case found < 0:
			to = append(comma(to, count), m.text...)
		case seen[found]:
			continue
		case now[found] != nil:
			present := now[found]
			to = append(comma(to, count), present.text[:len(present.text)-len(present.value)]...)
			to = f.fields[found].form.merge(to, m.value, present.value)
		case f.fields[found].value && !f.fields[found].form.Knows(m.value): // omitted, because it is zero
			to = append(comma(to, count), f.fields[found].lead...)
			to = f.fields[found].form.merge(to, m.value, []byte("{}"))
		default:
			continue
		}
		if count++; found >= 0 {
			seen[found] = true
		}
	}
	for i := range fresh {
		if found := f.find(fresh[i].name, i); found >= 0 && !seen[found] && now[found] == &fresh[i] {
			to, count = append(comma(to, count), fresh[i].text...), count+1
		}
	}
	return append(to, '}')
}

func (f *Form) mergeItems(to []byte, stored, fresh [][]byte) []byte {
	of := f.element.pair(stored, fresh)
	to = append(to, '[')
	for i, item := range fresh {
		if to = comma(to, i); of[i] < 0 {
			to = append(to, item...)
			continue
		}
		to = f.element.merge(to, stored[of[i]], item)
	}
	return append(to, ']')
}

// With returns an object in which the named members have other values. It adds missing
// members.
func With(object []byte, names []string, value func(name string) []byte) []byte {
	s := scanner{text: object}
	if !s.next('{') {
		return object
	}
	to, count := []byte{'{'}, 0
	for _, m := range s.objectMembers() {
		if !slices.Contains(names, string(m.name)) {
			to, count = append(comma(to, count), m.text...), count+1
		}
	}
	for _, name := range names {
		to, count = append(append(comma(to, count), lead(name)...), value(name)...), count+1
	}
	return append(to, '}')
}

// Value returns the text of a member of an object, or nil if there is none.
func Value(object []byte, name string) []byte {
	s := scanner{text: object}
	if !s.next('{') {
		return nil
	}
	for _, m := range s.objectMembers() {
		if string(m.name) == name {
			return m.value
		}
	}
	return nil
}

// All yields the names and values of the members of an object. It neither copies nor checks the values, and stops at a missing one.
func All(object []byte) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		s := scanner{text: object}
		for more := s.next('{') && !s.next('}'); more; more = s.more('}') {
			m := s.nextMember()
			name := string(bytes.Runes(m.name)) // with U+FFFD for each invalid byte, as encoding/json reads it
			if len(m.value) == 0 || !yield(name, m.value) {
				return
			}
		}
	}
}
