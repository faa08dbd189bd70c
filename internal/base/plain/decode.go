package plain

import "reflect"

// Decode stores a struct at pointer. If it reports false, it may have stored some
// fields.
func (p *Plan) Decode(body []byte, pointer any) (ok bool) { return p != nil && p.decode(body, pointer) }

func (p *Plan) decode(body []byte, pointer any) (ok bool) {
	s := scanner{rest: body}
	v := reflect.ValueOf(pointer).Elem()
	if !s.skip('{') {
		return false
	}
	for expected := 0; !s.skip('}'); expected++ {
		if expected > 0 && !s.skip(',') {
			return false
		}
		found := expected
		if expected >= len(p.fields) || !s.skipWord(p.fields[expected].lead) {
			name, ok := s.text()
			if !ok || !s.skip(':') {
				return false
			}
			found = p.find(string(name))
		}
		if found < 0 || !s.value(v.Field(p.fields[found].index), p.fields[found].kind) {
			return false
		}
	}
	s.space()
	return len(s.rest) == 0
}

// scanner has the rest of a text.
type scanner struct{ rest []byte }

func (s *scanner) space() {
	for len(s.rest) > 0 {
		switch s.rest[0] {
		case ' ', '\t', '\r', '\n':
			s.rest = s.rest[1:]
		default:
			return
		}
	}
}

// skip skips a character if it is the next one.
func (s *scanner) skip(c byte) bool {
	if len(s.rest) > 0 && s.rest[0] <= ' ' {
		s.space()
	}
	if len(s.rest) == 0 || s.rest[0] != c {
		return false
	}
	s.rest = s.rest[1:]
	return true
}

func (s *scanner) value(v reflect.Value, kind reflect.Kind) (ok bool) {
	switch kind {
	case reflect.String:
		text, ok := s.text()
		if ok {
			v.SetString(string(text))
		}
		return ok
	case reflect.Bool:
		return s.boolean(v)
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		number, negative, ok := s.integer()
		if !ok || negative || v.OverflowUint(number) {
			return false
		}
		v.SetUint(number)
	default:
		number, negative, ok := s.integer()
		value := int64(number) // of at most 18 digits
		if negative {
			value = -value
		}
		if !ok || v.OverflowInt(value) {
			return false
		}
		v.SetInt(value)
	}
	return true
}

func (s *scanner) boolean(v reflect.Value) (ok bool) {
	s.space()
	truth := s.skipWord("true")
	if ok = truth || s.skipWord("false"); ok {
		v.SetBool(truth)
	}
	return ok
}

// digitsMax is the number of digits that fit every 64-bit integer.
const digitsMax = 18

// integer returns an integer and skips it. A fraction is refused later: only a comma or
// a brace may follow.
func (s *scanner) integer() (number uint64, negative, ok bool) {
	negative = s.skip('-')
	count := 0
	for _, c := range s.rest {
		if c < '0' || c > '9' {
			break
		}
		number = number*10 + uint64(c-'0')
		count++
	}
	if count == 0 || count > digitsMax || count > 1 && s.rest[0] == '0' {
		return 0, false, false
	}
	s.rest = s.rest[count:]
	return number, negative, true
}
