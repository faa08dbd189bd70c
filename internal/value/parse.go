package value

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
)

// parse returns a value as it is spelt.
func parse(text []byte, t *Type) (Value, bool) {
	if len(text) == 0 || !json.Valid(text) { // which also bounds the depth
		return Value{}, len(text) == 0
	}
	p := parser{text: text}
	return p.value(t), true
}

// parser reads valid JSON.
type parser struct {
	text []byte
	at   int
}

// skip skips spaces and separators, and returns the next byte.
func (p *parser) skip() byte {
	for strings.IndexByte(" \t\r\n,:", p.text[p.at]) >= 0 {
		p.at++
	}
	return p.text[p.at]
}

func (p *parser) value(t *Type) Value {
	lead := p.skip()
	v, start := Value{typ: t}, p.at
	switch lead {
	case '"':
		for p.at++; p.text[p.at] != '"'; p.at++ {
			if p.text[p.at] == '\\' {
				p.at++
			}
		}
		p.at++
	case '{', '[':
		for p.at++; p.skip() != '}' && p.text[p.at] != ']'; {
			v.items = append(v.items, p.item(t, lead == '{'))
		}
		p.at++
	default:
		for p.at < len(p.text) && strings.IndexByte(" \t\r\n,]}", p.text[p.at]) < 0 {
			p.at++
		}
	}
	v.text = p.text[start:p.at]
	return v
}

// item reads an element of a list, or a member of an object.
func (p *parser) item(of *Type, named bool) Value {
	var quoted []byte
	var name string
	var field *Field
	var t *Type
	if named {
		quoted = p.value(nil).text
		name = unquote(quoted)
	}
	if of != nil {
		t = of.Element
		if field = of.field(name); field != nil {
			name, t = field.Key, field.Type
		}
	}
	v := p.value(t)
	v.name, v.quoted, v.field = name, quoted, field
	return v
}

func unquote(quoted []byte) string {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return string(quoted[1 : len(quoted)-1])
	}
	var s string
	_ = json.Unmarshal(quoted, &s) // it is valid
	return s
}

// appendString appends a string with only the escapes that JSON needs.
func appendString(b []byte, s string) []byte {
	b = append(b, '"')
	for n := range len(s) {
		switch c := s[n]; {
		case c == '"' || c == '\\':
			b = append(b, '\\', c)
		case c == '\n':
			b = append(b, `\n`...)
		case c < ' ':
			b = fmt.Appendf(b, `\u%04x`, c)
		default:
			b = append(b, c)
		}
	}
	return append(b, '"')
}

// zerosMax bounds the zeros with which a number is written in place of an exponent.
const zerosMax = 20

// normalNumber returns one spelling for all spellings of a number.
func normalNumber(text []byte) []byte {
	if len(text) <= zerosMax && !bytes.ContainsAny(text, ".eE") && string(text) != "-0" {
		return text
	}
	unsigned, negative := strings.CutPrefix(strings.ToLower(string(text)), "-")
	mantissa, written, _ := strings.Cut(unsigned, "e")
	exponent, err := strconv.ParseInt(written, 10, 32)
	if err != nil && written != "" {
		return text // beyond every type of number
	}
	whole, fraction, _ := strings.Cut(mantissa, ".")
	padded := strings.TrimLeft(whole+fraction, "0")
	digits := strings.TrimRight(padded, "0")
	shift := int(exponent) - len(fraction) + len(padded) - len(digits)
	switch point := len(digits) + shift; {
	case digits == "":
		return []byte("0")
	case shift > zerosMax || point < -zerosMax:
		digits += "e" + strconv.Itoa(shift)
	case shift >= 0:
		digits += strings.Repeat("0", shift)
	case point > 0:
		digits = digits[:point] + "." + digits[point:]
	default:
		digits = "0." + strings.Repeat("0", -point) + digits
	}
	if negative {
		digits = "-" + digits
	}
	return []byte(digits)
}
