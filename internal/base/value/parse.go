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
	return p.value(Value{typ: t}), true
}

// parser reads valid JSON.
type parser struct {
	text  []byte
	at    int
	stack []Value // the items of the open objects and lists
	spare []Value // memory for items
}

// skip skips spaces and separators, and returns the next byte.
func (p *parser) skip() byte {
	for c := p.text[p.at]; c <= ' ' || c == ',' || c == ':'; c = p.text[p.at] {
		p.at++
	}
	return p.text[p.at]
}

// value reads a value whose type is set.
func (p *parser) value(v Value) Value {
	lead := p.skip()
	start := p.at
	switch lead {
	case '"':
		p.quoted()
	case '{', '[':
		first := len(p.stack)
		for p.at++; p.skip() != '}' && p.text[p.at] != ']'; {
			item := p.item(v.typ, lead == '{')
			p.stack = append(p.stack, item)
		}
		v.items = p.pop(first)
		p.at++
	default:
		for p.at < len(p.text) && p.text[p.at] > ' ' && p.text[p.at] != ',' && p.text[p.at] != ']' && p.text[p.at] != '}' {
			p.at++
		}
	}
	v.text = p.text[start:p.at]
	return v
}

// quoted reads a string, and returns it as it is spelt.
func (p *parser) quoted() []byte {
	start := p.at
	for p.at++; p.text[p.at] != '"'; p.at++ {
		if p.text[p.at] == '\\' {
			p.at++
		}
	}
	p.at++
	return p.text[start:p.at]
}

// pop removes the last items from the stack, and returns them.
func (p *parser) pop(first int) []Value {
	const bytesPerItem, spareMax = 32, 256
	count := len(p.stack) - first
	if count > len(p.spare) {
		p.spare = make([]Value, count+min((len(p.text)-p.at)/bytesPerItem, spareMax))
	}
	items := p.spare[:count:count]
	copy(items, p.stack[first:])
	p.stack, p.spare = p.stack[:first], p.spare[count:]
	return items
}

// item reads an element of a list, or a member of an object.
func (p *parser) item(of *Type, named bool) (v Value) {
	if of != nil {
		v.typ = of.Element
	}
	if !named {
		return p.value(v)
	}
	quoted := p.quoted()
	if v.field = of.field(quoted); v.field != nil {
		v.name, v.typ = v.field.Key, v.field.Type
	} else {
		v.name = unquote(quoted)
	}
	return p.value(v)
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
