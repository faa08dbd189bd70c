package form

import (
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/holdfast-io/holdfast/internal/base/gojson"
)

var (
	jsonMarshaler   = reflect.TypeFor[json.Marshaler]()
	jsonUnmarshaler = reflect.TypeFor[json.Unmarshaler]()
	textMarshaler   = reflect.TypeFor[encoding.TextMarshaler]()
	textUnmarshaler = reflect.TypeFor[encoding.TextUnmarshaler]()
)

// Stored reports whether a type is a Map or a List, whose entries are stored one by one,
// and returns the type of its elements.
type Stored func(t reflect.Type) (element reflect.Type, list, ok bool)

// Plan describes the state type of a kind.
type Plan struct {
	View     reflect.Type // a type without volatile fields, for encoding/json; nil: the state type
	Fields   []Field
	Problems []string
}

// Field is a Map or List of the state.
type Field struct {
	Index int
	Name  string // in JSON
}

// Encoding says who writes a state.
type Encoding uint8

// The encodings.
const (
	CheckedJSON Encoding = iota
	PlainJSON            // the state may lose all that encoding/json loses
	OwnCodec
)

// PlanState examines a state type. If the kind has a codec of its own, it looks only for
// maps and lists.
func PlanState(t reflect.Type, by Encoding, stored Stored) *Plan {
	p := &Plan{}
	codec := by == OwnCodec
	if !codec {
		c := checker{state: true, stored: stored, declared: true, plain: by == PlainJSON}
		c.check(t, t.String())
		p.Problems = c.result(t)
	}
	if t.Kind() != reflect.Struct || isLeaf(t) {
		return p
	}
	hidden := false
	for i := range t.NumField() {
		f := t.Field(i)
		hidden = hidden || hiddenFromView(f)
		if _, _, ok := stored(f.Type); !ok {
			continue
		}
		p.Fields = append(p.Fields, Field{Index: i, Name: jsonName(f)})
		if codec {
			p.Problems = append(p.Problems, fmt.Sprintf("%v.%s: Map and List need a state in JSON, and the entity has a codec of its own", t, f.Name))
		}
	}
	if !hidden || codec {
		return p
	}
	if problem := viewProblem(t); problem != "" {
		p.Problems = append(p.Problems, problem)
		return p
	}
	p.View = viewOf(t)
	return p
}

// Check returns the reasons why values of a type do not survive encoding/json. Declared says that its declaration takes codecs.
func Check(t reflect.Type, stored Stored, declared bool) []string {
	c := checker{stored: stored, declared: declared}
	c.check(t, t.String())

	// The types of an SDK share most of their parts, which later checks can then skip.
	if len(c.problems) == 0 && !c.metEntries {
		for part := range c.visited {
			sound.Store(part, true)
		}
	}
	return c.result(t)
}

// sound has the types in which Check has found no problem.
var sound sync.Map

// Nullable reports whether null is a value of a type.
func Nullable(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Pointer, reflect.Map, reflect.Slice, reflect.Interface:
		return true
	default:
		return reflect.PointerTo(t).Implements(jsonUnmarshaler)
	}
}

// isLeaf reports whether a type has its own methods for encoding and decoding.
func isLeaf(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return p.Implements(jsonMarshaler) && p.Implements(jsonUnmarshaler) ||
		p.Implements(textMarshaler) && p.Implements(textUnmarshaler)
}

// jsonName returns the name of a field in JSON, or "" if the field is omitted.
func jsonName(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	switch {
	case f.Tag.Get("json") == "-":
		return ""
	case name == "":
		return f.Name
	}
	return name
}

func isVolatile(f reflect.StructField) bool { return f.Tag.Get("holdfast") == "volatile" }

// hiddenFromView reports whether encoding/json would encode a field that is not stored.
func hiddenFromView(f reflect.StructField) bool {
	return isVolatile(f) && f.IsExported() && jsonName(f) != ""
}

// viewOf returns a struct type with the memory layout of t whose volatile fields are
// tagged to be omitted. reflect.StructOf needs exported names, so unexported fields get
// some, and are omitted as well.
func viewOf(t reflect.Type) reflect.Type {
	fields := make([]reflect.StructField, t.NumField())
	for i := range fields {
		f := t.Field(i)
		fields[i] = reflect.StructField{Name: f.Name, Type: f.Type, Tag: f.Tag}
		if isVolatile(f) || !f.IsExported() {
			fields[i].Name = fmt.Sprintf("Volatile%d", i)
			fields[i].Tag = `json:"-"`
		}
	}
	return reflect.StructOf(fields)
}

// checker finds the reasons why values of a type do not survive encoding/json.
type checker struct {
	state      bool // lost fields are problems
	declared   bool // the declaration could take PlainJSON
	plain      bool // it has, so losses are no problems
	losses     int
	metEntries bool   // a Map or List, whose elements count only in the outermost struct
	advised    string // the latest advice, which is not repeated
	stored     Stored
	visited    map[reflect.Type]bool
	problems   []string
	depth      int // of nested structs
}

func (c *checker) problem(format string, args ...any) {
	c.problems = append(c.problems, fmt.Sprintf(format, args...))
}

// lossesShownMax bounds the losses that are reported for one type. A type of an SDK may have hundreds.
const lossesShownMax = 10

// loss reports a problem that PlainJSON does not have. With it, encoding/json still fails for a value that
// has an unsupported part, which the condition tells.
func (c *checker) loss(condition, format string, args ...any) {
	if c.plain {
		return
	}
	c.losses++
	if c.losses > lossesShownMax {
		return
	}

	advice := CopyAdvice
	if c.declared && condition != never {
		advice += PlainAdvice + condition
	}
	if advice == c.advised {
		advice = ""
	} else {
		c.advised = advice
	}
	c.problems = append(c.problems, fmt.Sprintf(format, args...)+advice)
}

// The conditions under which PlainJSON cures a loss.
const (
	always = ""
	ifNil  = ", if the field is always nil"
	never  = "never"
)

func (c *checker) result(t reflect.Type) []string {
	if more := c.losses - lossesShownMax; more > 0 {
		c.problem("%v: %d more fields are not stored either", t, more)
	}
	return c.problems
}

func (c *checker) check(t reflect.Type, path string) {
	if _, isSound := sound.Load(t); c.visited[t] || (isSound && !c.state) {
		return
	}
	if c.visited == nil {
		c.visited = map[reflect.Type]bool{}
	}
	c.visited[t] = true
	if t.Kind() != reflect.Pointer && isLeaf(t) {
		_, _, isStored := c.stored(t)
		c.metEntries = c.metEntries || isStored
		if isStored && c.state {
			c.problem("%s: a Map or List must be a direct field of the state struct; make it one, or use a plain map or slice here", path)
		}
		return
	}
	switch t.Kind() {
	case reflect.Chan, reflect.Func, reflect.UnsafePointer, reflect.Complex64, reflect.Complex128:
		c.loss(never, "%s: %v cannot be stored or sent%s", path, t, c.cure())
	case reflect.Interface:
		if t.NumMethod() > 0 {
			c.loss(ifNil, "%s: interface %v cannot be decoded: its type is not stored; %s%s", path, t, InterfaceAdvice(t), c.cure())
		}
	case reflect.Pointer:
		if c.state && c.depth == 0 && (!c.plain || c.needsPlan(t.Elem())) {
			c.problem("%s: the state must not be a pointer; declare the entity with %v", path, t.Elem())
			return
		}
		c.check(t.Elem(), path)
	case reflect.Slice, reflect.Array:
		c.check(t.Elem(), path+"[]")
	case reflect.Map:
		c.checkKey(t.Key(), path)
		c.check(t.Elem(), path+"[]")
	case reflect.Struct:
		c.depth++
		c.checkStruct(t, path)
		c.depth--
	}
}

// needsPlan reports whether a type has fields that work only in the state struct itself.
func (c *checker) needsPlan(t reflect.Type) bool {
	return slices.ContainsFunc(gojson.DeclaredFields(t, nil), func(f gojson.Field) bool {
		_, _, isStored := c.stored(f.Type)
		return isStored || hiddenFromView(f.StructField)
	})
}

// cure returns advice about a field of a state.
func (c *checker) cure() string {
	if c.state && c.depth > 0 {
		return "; tag the field `holdfast:\"volatile\"` and rebuild it in Activate"
	}
	return ""
}

func (c *checker) checkKey(key reflect.Type, path string) {
	switch key.Kind() {
	case reflect.String, reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64,
		reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64, reflect.Uintptr:
	default:
		if !key.Implements(textMarshaler) || !reflect.PointerTo(key).Implements(textUnmarshaler) {
			c.loss(never, "%s: map keys of type %v have no JSON form; use a string or an integer", path, key)
		}
	}
}

func (c *checker) checkStruct(t reflect.Type, path string) {
	names := map[string]string{}
	for _, f := range gojson.DeclaredFields(t, nil) {
		if f.Outer != nil { // it is checked with the type of the embedded field
			continue
		}
		at := path + "." + f.Name
		if c.plain && f.Role != gojson.Written && !isVolatile(f.StructField) {
			if _, _, isStored := c.stored(f.Type); isStored {
				c.problem("%s: a Map or List must be exported, and have a JSON name of its own", at)
			}
		}
		if c.state && !c.checkTags(t, f.StructField, at) || f.Role == gojson.Skipped {
			continue
		}
		if !f.IsExported() && !embedsStruct(f.StructField) {
			continue
		}
		if f.ClaimsName() {
			if other := names[f.Member]; other != "" {
				c.loss(always, "%s: the JSON name %q is that of field %s, too; encoding/json drops both", at, f.Member, other)
			}
			names[f.Member] = f.Name
		}
		if element, _, ok := c.stored(f.Type); ok && c.depth == 1 {
			c.check(element, at+"[]")
			continue
		}
		c.check(f.Type, at)
	}
}

// embedsStruct reports whether encoding/json promotes the fields of an embedded struct,
// although the name of its type is unexported.
func embedsStruct(f reflect.StructField) bool {
	return f.Anonymous && f.Type.Kind() == reflect.Struct
}

// checkTags checks the tags of a state's field. It reports whether the type of the field
// needs a check, too.
func (c *checker) checkTags(owner reflect.Type, f reflect.StructField, at string) bool {
	tag, tagged := f.Tag.Lookup("holdfast")
	switch {
	case tagged && tag != "volatile":
		c.problem("%s: unknown tag `holdfast:%q`; the only one is `holdfast:\"volatile\"`", at, tag)
	case isVolatile(f) && c.depth > 1 && hiddenFromView(f):
		c.problem("%s: a volatile field below the state struct itself must be unexported, or also tagged `json:\"-\"`", at)
	case isVolatile(f), f.Name == "_":
	case !f.IsExported() && !embedsStruct(f):
		c.loss(c.conditionOf(owner, f), "%s: unexported fields are not stored; export it, or tag it `holdfast:\"volatile\"` and rebuild it in Activate", at)
	case jsonName(f) == "":
		c.loss(c.conditionOf(owner, f), "%s: `json:\"-\"` fields are not stored; tag it `holdfast:\"volatile\"`, too, and rebuild it in Activate", at)
	default:
		return true
	}
	return false
}

// conditionOf returns the condition under which PlainJSON cures the loss of a field that is not written.
func (c *checker) conditionOf(owner reflect.Type, f reflect.StructField) string {
	if _, _, isStored := c.stored(f.Type); isStored {
		return never
	}
	return PlainCaveat(owner)
}

// viewProblem returns the reason why a state type can have no view, or "".
func viewProblem(t reflect.Type) string {
	for i := range t.NumField() {
		if f := t.Field(i); f.Anonymous && !isVolatile(f) {
			return fmt.Sprintf("%v: with an embedded field (%s), exported volatile fields must be tagged `json:\"-\"`, too", t, f.Name)
		}
	}
	return ""
}
