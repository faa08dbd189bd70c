package shape

import (
	"bytes"
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/gojson"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/members"
)

// Narrowing is a number of a stored JSON value that the type rounds, or an array that it cuts.
type Narrowing struct {
	Path     string
	Accepted bool // the number lands in an interface, where PlainJSON accepts that it becomes a float64
}

// Narrowings yields the parts of a stored value that the type narrows.
func (p *Probe) Narrowings(stored msg.Payload) iter.Seq[Narrowing] {
	return func(yield func(Narrowing) bool) {
		decoded, err := p.decode(stored)
		if err != nil {
			return
		}
		if again := p.encode(decoded); !bytes.Equal(again, stored.Body) {
			c := comparison{shape: p.shape, yield: yield}
			c.compare(treeOf(stored.Body), treeOf(again), p.shape.Value)
		}
	}
}

// IsCustom reports whether a part of the type decodes itself, and so may change a value on purpose.
func (p *Probe) IsCustom() bool { return p.form.Custom || p.shape.Codec != nil }

// Widths describes the arrays and the float32s in the type, whose sizes its schema leaves out.
func (p *Probe) Widths() []byte { return appendWidths(nil, p.shape.Value, map[reflect.Type]bool{}) }

func appendWidths(b []byte, t reflect.Type, seen map[reflect.Type]bool) []byte {
	if t.Kind() == reflect.Float32 {
		return append(b, 'f')
	}
	if t.Kind() == reflect.Array {
		b = fmt.Appendf(b, "[%d]", t.Len())
	}
	if seen[t] {
		return b
	}
	seen[t] = t.Name() != "" // only named types contain themselves
	switch t.Kind() {
	case reflect.Array, reflect.Slice, reflect.Map, reflect.Pointer:
		b = appendWidths(b, t.Elem(), seen)
	case reflect.Struct:
		for f := range t.Fields() {
			if f.IsExported() || f.Anonymous {
				b = appendWidths(b, f.Type, seen)
			}
		}
	}
	return b
}

func treeOf(text []byte) (tree any) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	_ = d.Decode(&tree) // other formats have no tree
	return tree
}

// comparison walks through the tree of a stored value, and that of the value that the type has read.
type comparison struct {
	shape *Shape
	yield func(Narrowing) bool
	path  []string
}

// compare reports whether to go on. The type of the part is nil if it is unknown.
func (c *comparison) compare(stored, read any, t reflect.Type) bool {
	if reflect.TypeOf(stored) != reflect.TypeOf(read) {
		return true
	}
	switch stored := stored.(type) {
	case json.Number:
		inInterface := t != nil && gojson.Indirect(t).Kind() == reflect.Interface
		return !isRounded(stored, read.(json.Number)) || c.report(inInterface && c.shape.PlainJSON)
	case []any:
		return c.compareItems(stored, read.([]any), c.typeOf(t, ""))
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(stored)) {
			c.path = append(c.path, name)
			if !c.compare(stored[name], memberOf(read.(map[string]any), name), c.typeOf(t, name)) {
				return false
			}
			c.path = c.path[:len(c.path)-1]
		}
	}
	return true
}

func (c *comparison) compareItems(stored, read []any, item reflect.Type) bool {
	kept := min(len(stored), len(read))
	for n := range kept {
		if !c.compare(stored[n], read[n], item) {
			return false
		}
	}

	hasValue := func(cut any) bool { return !slices.Contains([]any{nil, false, "", json.Number("0")}, cut) }
	return !slices.ContainsFunc(stored[kept:], hasValue) || c.report(false)
}

func (c *comparison) typeOf(whole reflect.Type, member string) reflect.Type {
	return members.TypeOf(whole, member, members.Stored(c.shape.stored))
}

func (c *comparison) report(accepted bool) bool {
	return c.yield(Narrowing{Path: strings.Join(c.path, "."), Accepted: accepted})
}

// isRounded compares integers exactly, and other numbers as float64.
func isRounded(stored, read json.Number) bool {
	a, _ := stored.Float64() // it is infinite if it is too large
	b, _ := read.Float64()
	return a != b || (a != 0 && stored != read && !strings.ContainsAny(string(stored+read), ".eE"))
}

func memberOf(object map[string]any, name string) any {
	if member, ok := object[name]; ok {
		return member
	}
	for other, member := range object {
		if strings.EqualFold(other, name) {
			return member
		}
	}
	return nil
}
