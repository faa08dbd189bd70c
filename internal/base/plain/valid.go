package plain

import (
	"encoding/json"
	"strings"
)

// depthMax bounds the recursion of Valid. Deeper texts are rare.
const depthMax = 32

// Valid is json.Valid, but faster for valid texts.
func Valid(text []byte) bool {
	s := scanner{rest: text}
	if s.skipValue(depthMax) {
		if s.space(); len(s.rest) == 0 {
			return true
		}
	}
	return json.Valid(text)
}

// Members yields the names and the texts of the members of a JSON object. It reports whether it
// has yielded all of them; it may report false for a valid object, too.
func Members(object []byte, yield func(name, value []byte)) bool {
	s := scanner{rest: object}
	if !s.skip('{') {
		return false
	}
	for first := true; !s.skip('}'); first = false {
		if !first && !s.skip(',') {
			return false
		}
		name, ok := s.text()
		if !ok || !s.skip(':') {
			return false
		}
		s.space()
		value := s.rest
		if !s.skipValue(depthMax) {
			return false
		}
		yield(name, value[:len(value)-len(s.rest)])
	}
	s.space()
	return len(s.rest) == 0
}

// skipValue skips a valid value. It may report false for a valid one, too.
func (s *scanner) skipValue(depth int) bool {
	s.space()
	if len(s.rest) == 0 || depth == 0 {
		return false
	}
	switch s.rest[0] {
	case '"':
		return s.skipString()
	case '{', '[':
		return s.skipItems(depth - 1)
	case 't':
		return s.skipWord("true")
	case 'f':
		return s.skipWord("false")
	case 'n':
		return s.skipWord("null")
	}
	return s.skipNumber()
}

// skipItems skips an object or a list.
func (s *scanner) skipItems(depth int) bool {
	object := s.rest[0] == '{'
	end := s.rest[0] + 2 // ']' or '}'
	s.rest = s.rest[1:]
	for first := true; !s.skip(end); first = false {
		if !first && !s.skip(',') || object && !(s.skipString() && s.skip(':')) || !s.skipValue(depth) {
			return false
		}
	}
	return true
}

func (s *scanner) skipWord(word string) (ok bool) {
	if ok = len(s.rest) >= len(word) && string(s.rest[:len(word)]) == word; ok {
		s.rest = s.rest[len(word):]
	}
	return ok
}

func (s *scanner) skipString() bool {
	text, escaped, ok := s.quoted()
	for escaped && ok {
		text = text[unquoted(text):]
		if len(text) == 0 {
			return true
		}
		size := len(`\n`)
		if text[1] == 'u' {
			size = len(`\u0000`)
			ok = len(text) >= size && isHexadecimal(text[2:size])
		} else {
			ok = strings.IndexByte(`"\/bfnrt`, text[1]) >= 0
		}
		if ok {
			text = text[size:]
		}
	}
	return ok
}

func isHexadecimal(digits []byte) bool {
	for _, c := range digits {
		if !('0' <= c && c <= '9' || 'a' <= c|' ' && c|' ' <= 'f') {
			return false
		}
	}
	return true
}

func (s *scanner) skipNumber() bool {
	if s.rest[0] == '-' {
		s.rest = s.rest[1:]
	}
	zero := len(s.rest) > 0 && s.rest[0] == '0'
	if n := s.skipDigits(); n == 0 || zero && n > 1 {
		return false
	}
	if len(s.rest) > 0 && s.rest[0] == '.' {
		if s.rest = s.rest[1:]; s.skipDigits() == 0 {
			return false
		}
	}
	if len(s.rest) > 0 && s.rest[0]|' ' == 'e' {
		s.rest = s.rest[1:]
		if len(s.rest) > 0 && (s.rest[0] == '-' || s.rest[0] == '+') {
			s.rest = s.rest[1:]
		}
		return s.skipDigits() > 0
	}
	return true
}

func (s *scanner) skipDigits() (count int) {
	for count < len(s.rest) && '0' <= s.rest[count] && s.rest[count] <= '9' {
		count++
	}
	s.rest = s.rest[count:]
	return count
}
