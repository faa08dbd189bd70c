package loss

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/internal/program/service/form"
)

// depthMax bounds the nesting of a text. encoding/json reads 10,000 levels, and machines and
// answers put a few around a value.
const depthMax = 9_990

// pathBytesMax bounds the path in the text of an error, which is stored.
const pathBytesMax = 300

// Error names the part of a value that would not come back.
type Error struct {
	Path   string // as in .Lines[2].Note; "": the whole value
	Reason string // with what to do

	// unsupported is a type that Go 1.26 does not even write. Its refusal stays the error of encoding/json with each
	// release, because a workflow records a step for a loss and none for that error.
	unsupported reflect.Type

	advice   string // follows the reason
	caveat   string // see form.PlainCaveat
	recorded string // the text of the literal check; "": this is its error
	curable  bool   // see IsCurable
	waived   bool   // see IsWaived
}

// Error implements error.
func (e *Error) Error() string {
	if e.Path == "" {
		return "the value would not come back as it is: " + e.Reason + e.advice
	}
	return "field " + strings.TrimPrefix(e.Path, ".") + " would not come back as it is: " + e.Reason + e.advice
}

// Is reports whether an error is, or wraps, an Error.
func Is(err error) bool {
	_, ok := errors.AsType[*Error](err)
	return ok
}

func lost(format string, args ...any) *Error { return &Error{Reason: fmt.Sprintf(format, args...)} }

// below puts a step before the path. A path that is too long loses its beginning.
func (e *Error) below(step string) *Error {
	if len(e.Path) < pathBytesMax {
		e.Path = step + e.Path
	} else if !strings.HasPrefix(e.Path, "…") {
		e.Path = "…" + e.Path
	}
	return e
}

func (e *Error) orNil() error {
	if e == nil {
		return nil
	}
	if e.unsupported != nil {
		return &json.UnsupportedTypeError{Type: e.unsupported}
	}
	return e
}

// replacement is what encoding/json writes for a byte that is not UTF-8. Go 1.26 escapes U+FFFD there and
// Go 1.27 does not, so the encoder is asked. A text that has it only gets a closer look: U+FFFD is a valid character.
var replacement = func() []byte {
	quoted, _ := json.Marshal("\xff") // a string always has a JSON form
	return bytes.Trim(quoted, `"`)
}()

// Explain adds the field to the error of json.Marshal about a NaN or an infinity.
func (p *Plan) Explain(pointer any, err error) error {
	if e, ok := errors.AsType[*json.UnsupportedValueError](err); !ok || !e.Value.CanFloat() {
		return err
	}
	if e := (walker{mode: reply, thorough: true}).walk(p, reflect.ValueOf(pointer).Elem()); e != nil && e.Reason == notFinite && e.Path != "" {
		return fmt.Errorf("field %s: %w", strings.TrimPrefix(e.Path, "."), err)
	}
	return err
}

// mode says which losses count.
type mode uint8

const (
	stored  mode = iota // all
	reply               // data that the text lacks
	arrived             // numbers in interfaces, of a value that was decoded with UseNumber
)

// stepsMax bounds the recursion of a walk, which may meet a cycle in Explain. A level of
// JSON takes up to three steps: interface, pointer and struct.
const stepsMax = 4 * depthMax

const (
	notFinite = "JSON has no such number"
	tooDeep   = "it is nested too deeply"
	notText   = "it is not UTF-8; use []byte, or strings.ToValidUTF8"
)

// walker visits the parts of a value as encoding/json does, so that the same parts are
// addressable.
type walker struct {
	mode     mode
	thorough bool // also visit parts whose types have no risk
	generic  bool // the value is in an interface, and is decoded without its type
	literal  bool // another spelling counts as a loss; see Plan.Judge
	steps    int

	dropsUnknown bool // the unknown fields of protobuf messages are no loss
	seeksCaveat  bool // a field that is not written is a loss only if its struct writes no field at all
}

func (w walker) skips(p *Plan) bool { return p.risks&riskValue == 0 && !w.thorough && !w.generic }

func (w walker) walk(p *Plan, v reflect.Value) *Error {
	if w.skips(p) {
		return nil
	}
	w.steps++
	if w.steps > stepsMax {
		return lost(tooDeep)
	}
	if w.generic {
		if e := untyped(p, v); e != nil {
			return e
		}
	}
	switch p.style {
	case ordinary:
		return w.parts(p, v)
	case raw:
		return nil
	case instant:
		return checkTime(v)
	case collection:
		return w.collection(v.Field(0))
	}
	return w.custom(p, v)
}

func (w walker) parts(p *Plan, v reflect.Value) *Error {
	switch v.Kind() {
	case reflect.String:
		if !utf8.ValidString(v.String()) {
			return lost(notText)
		}
	case reflect.Float32, reflect.Float64:
		if math.IsNaN(v.Float()) || math.IsInf(v.Float(), 0) {
			return lost(notFinite)
		}
	case reflect.Interface:
		return w.dynamic(v)
	case reflect.Pointer:
		if v.IsNil() {
			return nil
		}
		if w.mode == stored && !w.generic && p.element.mayBeNull() && v.Elem().IsNil() {
			return lost("a pointer to nil comes back as a nil pointer; point to an empty value")
		}
		return w.walk(p.element, v.Elem())
	case reflect.Slice, reflect.Array:
		for i := 0; i < v.Len() && !w.skips(p.element); i++ {
			if e := w.walk(p.element, v.Index(i)); e != nil {
				return e.below("[" + strconv.Itoa(i) + "]")
			}
		}
	case reflect.Map:
		return w.entries(p, v)
	case reflect.Struct:
		for i := range p.fields {
			if e := w.field(&p.fields[i], v); e != nil {
				return e.below("." + p.fields[i].Name)
			}
		}
	}
	return nil
}

func (w walker) dynamic(v reflect.Value) *Error {
	if v.IsNil() {
		return nil
	}
	w.generic = w.mode != reply
	if w.generic && v.NumMethod() > 0 {
		return lost("interface %v cannot be decoded; %s", v.Type(), form.InterfaceAdvice(v.Type()))
	}
	return w.walk(Of(v.Elem().Type()), v.Elem())
}

// entries returns the error of the least key that has one.
func (w walker) entries(p *Plan, v reflect.Value) (first *Error) {
	key := p.of.Key()
	if w.mode == stored && v.Len() > 0 && mayChange(key) {
		if e := checkKeys(v); e != nil {
			return e
		}
	}
	if w.skips(p.element) {
		return nil
	}

	var least string
	for entry := v.MapRange(); entry.Next(); {
		e := w.walk(p.element, entry.Value())
		if w.thorough && key.Kind() == reflect.String && !utf8.ValidString(entry.Key().String()) {
			e = lost("its key is not UTF-8; write binary keys as text, for example in hexadecimal")
		}
		if e == nil {
			continue
		}
		if e.Reason == tooDeep { // in a cycle, the other entries would take for ever
			return e
		}

		name := fmt.Sprint(entry.Key())
		if first == nil || name < least {
			first, least = e.below(fmt.Sprintf("[%.64q]", name)), name
		}
	}
	return first
}

func (w walker) field(f *field, of reflect.Value) *Error {
	if f.role == written && w.skips(f.plan) && !f.asksZero && f.quoted == nil {
		return nil
	}

	v, ok := fieldAt(of, f.Index)
	switch {
	case !ok:
		return nil
	case f.role == flattened:
		return w.embedded(f, v)
	case f.role != written:
		if isEmpty(v) || (w.dropsUnknown && f.holdsUnknown(of.Type())) {
			return nil
		}
		return w.unwritten(f, of.Type())
	case f.isOmitted(v):
		return nil
	case w.mode != stored || !v.CanInterface():
		// The next two cases are losses only for a value that is stored and read back.
	case f.asksZero && saysZero(v):
		// The method IsZero may ignore a part of the value, such as the currency of an amount of zero.
		if w.compare().differs(v, reflect.Zero(f.Type)) == nil {
			return nil
		}
		if !w.compare().sameJSON(v, reflect.Zero(f.Type)) {
			return lost("omitzero omits it because of its method IsZero, but it is not the zero value; remove the option")
		}
	case f.quoted != nil:
		holder := reflect.New(f.quoted).Elem()
		holder.Field(0).Set(v)
		if back, err := roundTrip(holder); err != nil || !w.compare().sameJSON(holder, back) {
			return lost(`the option "string" does not fit the methods of %v; remove the option`, f.Type)
		}
	}
	return w.walk(f.plan, v)
}

// unwritten returns the loss of a field that has data and is not written.
func (w walker) unwritten(f *field, of reflect.Type) *Error {
	if !w.seeksCaveat {
		return lost("%s", f.dropped())
	}
	if caveat := form.PlainCaveat(f.ownerIn(of)); caveat != "" {
		return &Error{caveat: caveat}
	}
	return nil
}

// fieldAt returns a field, unless it is behind an embedded pointer that is nil.
func fieldAt(v reflect.Value, index []int) (_ reflect.Value, ok bool) {
	for _, i := range index {
		v = reflect.Indirect(v)
		if !v.IsValid() {
			return v, false
		}
		v = v.Field(i)
	}
	return v, true
}

// embedded checks an embedded pointer, which the decoder sets when it meets one of its fields.
func (w walker) embedded(f *field, v reflect.Value) *Error {
	switch {
	case w.mode != stored || v.IsNil():
		return nil
	case !f.IsExported():
		return lost("%s", f.dropped())
	case isEmpty(v.Elem()) && v.CanInterface():
		if text, err := marshal(v); err == nil && string(text) == "{}" {
			return lost("an embedded pointer without a field in JSON comes back nil; embed the struct as a value")
		}
	}
	return nil
}

func saysZero(v reflect.Value) bool {
	if v.Kind() == reflect.Pointer {
		return v.IsNil() || v.Interface().(zeroer).IsZero()
	}
	boxed := reflect.New(v.Type())
	boxed.Elem().Set(v)
	return boxed.Interface().(zeroer).IsZero()
}

func checkTime(v reflect.Value) *Error {
	t, _ := reflect.TypeAssert[time.Time](v)
	if _, offset := t.Zone(); offset%60 != 0 {
		return lost("the offset of its zone has seconds, which JSON drops; use its method UTC")
	}
	return nil
}

// collection gets the pointer in a Map or List. The field is not exported.
func (w walker) collection(v reflect.Value) *Error {
	if v.IsNil() {
		return nil
	}
	err := reflect.NewAt(v.Type().Elem(), v.UnsafePointer()).Interface().(Collection).Loss(w.literal)
	if err == nil {
		return nil
	}
	e := lost("%v", err)
	e.caveat = caveatOf(err)
	return e
}
