package plain

import (
	"encoding/json"
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"
)

// Decode stores a value at pointer. Unless the type is flat, it refuses a value that is not zero,
// into which encoding/json would merge the text.
func (p *Plan) Decode(body []byte, pointer any) (ok bool) { return p != nil && p.decode(body, pointer) }

func (p *Plan) decode(body []byte, pointer any) (ok bool) {
	v := reflect.ValueOf(pointer).Elem()
	d := decoder{scanner: scanner{source: body}}
	if p.flat {
		return d.object(p, v) && d.isDone()
	}
	if reflect.TypeOf(pointer) != p.pointer || !v.IsZero() {
		return false
	}
	d.blocks = true
	if ok = d.value(p, v) && d.isDone(); !ok {
		v.SetZero()
	}
	return ok
}

// decoder stores the values of a text. Its methods report whether they accept the next one.
type decoder struct {
	scanner
	blocks bool            // short strings share blocks
	block  strings.Builder // the newest one
}

// A block saves an allocation for each short string. A string that the program keeps also keeps its block.
const (
	blockBytesMax  = 512
	sharedBytesMax = blockBytesMax / 8
)

// keep returns a copy of a text.
func (d *decoder) keep(text []byte) string {
	if !d.blocks || len(text) > sharedBytesMax || len(text) <= 1 {
		return string(text)
	}
	if d.block.Cap()-d.block.Len() < len(text) {
		d.block.Reset()
		d.block.Grow(min(blockBytesMax, len(text)+(len(d.source)-d.at)/2)) // names and punctuation take the other half
	}
	from := d.block.Len()
	d.block.Write(text)
	return d.block.String()[from:]
}

func (d *decoder) value(p *Plan, v reflect.Value) (ok bool) {
	d.space()
	if d.peek() == 'n' && p.form != formOther && d.skipWord("null") {
		return p.form < formPointer || v.IsNil() // null would change only a pointer, a slice or a map
	}

	switch p.form {
	case formBool:
		return d.boolean(v)
	case formInt:
		return d.signed(v)
	case formUint:
		return d.unsigned(v)
	case formString:
		text, ok := d.text()
		if ok {
			v.SetString(d.keep(text))
		}
		return ok
	case formFloat32:
		return d.float(v, 32)
	case formFloat64:
		return d.float(v, 64)
	case formTime:
		text, ok := d.span()
		t, _ := reflect.TypeAssert[*time.Time](v.Addr())
		return ok && t.UnmarshalJSON(text) == nil
	case formStruct:
		return d.object(p, v)
	case formOther:
		text, ok := d.span()
		return ok && json.Unmarshal(text, v.Addr().Interface()) == nil
	}

	// The remaining forms are pointers, slices and maps.
	switch {
	case !v.IsNil(): // its name has occurred before
		return false
	case p.form == formSlice:
		return d.list(p.element, v)
	case p.form == formMap:
		return d.entries(p.element, v)
	}
	v.Set(reflect.New(v.Type().Elem()))
	return d.value(p.element, v.Elem())
}

func (d *decoder) boolean(v reflect.Value) (ok bool) {
	truth := d.skipWord("true")
	ok = truth || d.skipWord("false")
	if ok {
		v.SetBool(truth)
	}
	return ok
}

// The numbers of digits that fit each uint64, and each float64 without rounding.
const (
	digitsMax      = 19
	floatDigitsMax = 15
)

// signed leaves a fraction to its caller, which refuses it: only a comma, a brace or a bracket may follow.
func (d *decoder) signed(v reflect.Value) (ok bool) {
	negative := d.take('-')
	number, count := d.natural()
	value := int64(number)
	if negative {
		value = -value
	}
	if count == 0 || count > digitsMax || number > math.MaxInt64 || v.OverflowInt(value) {
		return false
	}
	v.SetInt(value)
	return true
}

func (d *decoder) unsigned(v reflect.Value) (ok bool) {
	number, count := d.natural()
	if count == 0 || count > digitsMax || v.OverflowUint(number) {
		return false
	}
	v.SetUint(number)
	return true
}

func (d *decoder) float(v reflect.Value, bits int) (ok bool) {
	from := d.at
	if bits == 64 && d.shortDecimal(v) {
		return true
	}
	d.at = from
	if !d.skipNumber() {
		return false
	}
	number, err := strconv.ParseFloat(string(d.source[from:d.at]), bits)
	v.SetFloat(number)
	return err == nil
}

// shortDecimal accepts a number such as a price. Its digits and their power of ten are both exact, so
// their quotient is rounded correctly.
func (d *decoder) shortDecimal(v reflect.Value) (ok bool) {
	number, count := d.natural()
	places := 0
	if d.take('.') {
		number, places = d.digits(number)
		if places == 0 {
			return false
		}
	}
	if count == 0 || count+places > floatDigitsMax || d.peek() == 'e' || d.peek() == 'E' {
		return false
	}
	v.SetFloat(float64(number) / math.Pow10(places))
	return true
}

func (d *decoder) object(p *Plan, v reflect.Value) (ok bool) {
	if !d.skip('{') {
		return false
	}

	// Fields usually come in the order of their struct, so try the next one before searching by name. The
	// lead of a field begins with a comma, which the first member lacks.
	for next, comma := 0, 0; ; next, comma = next+1, 1 {
		if next >= len(p.fields) || !d.skipWord(p.fields[next].lead[1-comma:]) {
			if d.skip('}') {
				return true
			}
			next = d.name(p, comma > 0)
			if next < 0 {
				return false
			}
		}

		f := &p.fields[next]
		value := f.owner(v).Field(f.index)
		switch {
		case f.plan.form == formInt && d.peek()-'0' <= 9: // neither a space nor null
			ok = d.signed(value)
		case f.plan.form == formString && d.simpleString(value):
			ok = true
		default:
			ok = d.value(f.plan, value)
		}
		if !ok {
			return false
		}
	}
}

// name reads up to the value of a member, and returns the index of its field, or -1.
func (d *decoder) name(p *Plan, afterComma bool) int {
	if afterComma && !d.skip(',') {
		return -1
	}
	name, ok := d.text()
	if !ok || !d.skip(':') {
		return -1
	}
	return p.find(string(name))
}

// simpleString accepts the most common value: ASCII without escapes. Otherwise it reads nothing.
func (d *decoder) simpleString(v reflect.Value) (ok bool) {
	if d.peek() != '"' {
		return false
	}
	rest := d.source[d.at+1:]
	n, ascii := unquoted(rest)
	if !ascii || n == len(rest) || rest[n] != '"' {
		return false
	}
	d.at += n + len(`""`)
	v.SetString(d.keep(rest[:n]))
	return true
}

// list grows a slice as encoding/json does, because a program can see its capacity.
func (d *decoder) list(element *Plan, v reflect.Value) (ok bool) {
	if !d.skip('[') {
		return false
	}
	if d.skip(']') {
		v.Set(reflect.MakeSlice(v.Type(), 0, 0))
		return true
	}
	for n := 0; ; n++ {
		if n == v.Cap() {
			v.Grow(1)
		}
		v.SetLen(n + 1)
		if !d.value(element, v.Index(n)) {
			return false
		}
		if !d.skip(',') {
			return d.skip(']')
		}
	}
}

func (d *decoder) entries(element *Plan, v reflect.Value) (ok bool) {
	if !d.skip('{') {
		return false
	}
	t := v.Type()
	v.Set(reflect.MakeMap(t))
	if d.skip('}') {
		return true
	}

	key, entry := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
	for {
		name, ok := d.text()
		if !ok || !d.skip(':') {
			return false
		}
		key.SetString(d.keep(name))
		if !d.value(element, entry) {
			return false
		}
		v.SetMapIndex(key, entry)
		entry.SetZero()
		if !d.skip(',') {
			return d.skip('}')
		}
	}
}
