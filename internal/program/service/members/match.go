package members

// Matches reports whether a text has the members that the type writes: no others, in their exact spelling, and
// all that are not optional. It allocates nothing.
func (f *Form) Matches(text []byte) bool {
	s := scanner{text: text}
	return f == nil || s.matches(f)
}

func (s *scanner) matches(f *Form) bool {
	switch {
	case f == nil:
	case f.kind == object && s.next('{'):
		return s.matchesFields(f)
	case f.kind == table && s.next('{'):
		return s.matchesElements(f, '}')
	case f.kind == list && s.next('['):
		return s.matchesElements(f, ']')
	}
	s.skip()
	return true
}

func (s *scanner) matchesElements(f *Form, end byte) bool {
	for more := !s.next(end); more; more = s.more(end) {
		if f.kind == table {
			s.name()
		}
		if !s.matches(f.element) {
			return false
		}
	}
	return true
}

func (s *scanner) matchesFields(f *Form) bool {
	at, missing := 0, f.required
	for more := !s.next('}'); more; more = s.more('}') {
		if at == len(f.fields) || !s.skipLead(f.fields[at].lead) {
			name := s.name()
			at = f.find(name, at)
			if at < 0 || f.fields[at].name != string(name) {
				return false
			}
		}
		field := &f.fields[at]
		if field.dropped || !s.matches(field.form) {
			return false
		}
		if !field.optional {
			missing--
		}
		at++
	}
	return missing == 0
}
