//go:build linux || darwin || windows

package object

// This file has the bounded walk of an audit. It follows the value as the codec does.

import (
	"bytes"
	"cmp"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/replica/codec"
)

const (
	// visitsMax ends a walk after a few milliseconds.
	visitsMax = 10_000
	// A round trip through a marshaler counts as marshalVisits, and one more for each bytesPerVisit.
	marshalVisits = 4
	bytesPerVisit = 16
	// A marshaler cannot be interrupted, and may write the whole value. So a type is left alone once it
	// has written more than marshaledBytesMax, and so are types of unknown size after a larger snapshot
	// than smallSnapshotBytes.
	marshaledBytesMax  = 64 << 10
	smallSnapshotBytes = 1 << 20
	// pathStepsMax shortens the paths in recursive types.
	pathStepsMax = 24
)

// place is the last step of a path. It has no keys or indexes, which are the program's data.
type place struct {
	parent *place
	owner  reflect.Type // the struct, if the step is a field
	step   string

	isTarget bool // of a pointer, which adds no step
}

const keyStep = "[key]"

// field returns the last place of the path that is a field, or nil.
func (p *place) field() *place {
	for p != nil && p.owner == nil {
		p = p.parent
	}
	return p
}

// isInKey reports whether a place is a part of a map's key, and not behind a pointer in it.
func (p *place) isInKey() bool {
	for p != nil && p.step != keyStep && !p.isTarget {
		p = p.parent
	}
	return p != nil && !p.isTarget
}

func (p *place) String() string {
	var steps []string
	for ; p != nil; p = p.parent {
		if !p.isTarget {
			steps = append(steps, p.step)
		}
	}
	slices.Reverse(steps)
	if len(steps) > pathStepsMax {
		steps = slices.Replace(steps, pathStepsMax/2, len(steps)-pathStepsMax/2, "…")
	}
	return strings.Join(steps, "")
}

// traits is what the walks know about a type.
type traits struct {
	marshals bool
	isSmall  bool     // its size in memory bounds what it marshals, apart from strings
	isCostly bool     // it has marshaled more than marshaledBytesMax
	isInert  bool     // it has no references and no marshalers, and so no flaws
	steps    []string // of its fields
}

func (a *auditor) traitsOf(t reflect.Type) *traits {
	if known := a.traits[t]; known != nil {
		return known
	}

	found := &traits{marshals: marshals(t), isSmall: isFlat(t) || t == reflect.TypeFor[time.Time]()}
	found.isInert = isFlat(t) && !found.marshals
	switch {
	case found.marshals:
	case t.Kind() == reflect.Array:
		found.isInert = a.traitsOf(t.Elem()).isInert
	case t.Kind() == reflect.Struct:
		for field := range t.Fields() {
			found.isInert = found.isInert && a.traitsOf(field.Type).isInert
			found.steps = append(found.steps, "."+field.Name)
		}
	}
	a.traits[t] = found
	return found
}

// storage is the memory behind a pointer, a slice or a map. A snapshot keeps equal ones as one, and
// makes copies of all that overlap in another way.
type storage struct {
	start, end uintptr
	kind       reflect.Kind
	element    reflect.Type
}

func storageOf(v reflect.Value) storage {
	size, element := uintptr(1), v.Type().Elem() // of a map, only the address is known
	if v.Kind() == reflect.Pointer {
		size = element.Size()
	} else if v.Kind() == reflect.Slice {
		size = element.Size() * uintptr(v.Len())
	}
	return storage{v.Pointer(), v.Pointer() + size, v.Kind(), element}
}

type reference struct {
	storage
	of reflect.Type
	at *place
}

// walk is one pass over the value.
type walk struct {
	*auditor
	left       int  // visits
	isPartial  bool // the visits did not suffice
	isLarge    bool // the last snapshot was not small
	references []reference
	seen       map[storage]bool
}

func (w *walk) visit(v reflect.Value, at *place) {
	t := w.traitsOf(v.Type())
	w.left--
	switch {
	case t.isInert:
	case w.left < 0:
		w.isPartial = true
	case t.marshals:
		w.noteMarshaled(v, at)
		w.visitMarshaler(v, t, at)
	case v.Kind() == reflect.Struct:
		for i, step := range t.steps {
			w.visit(v.Field(i), &place{parent: at, owner: v.Type(), step: step})
		}
	case v.Kind() == reflect.Array:
		w.visitElements(v, at)
	case !v.IsNil():
		w.visitReference(v, at)
	}
}

// visitReference notes the storage of a pointer, a slice or a map, and enters it, both only the first time.
func (w *walk) visitReference(v reflect.Value, at *place) {
	// Values without a size may all have one address, and nothing can be written to them.
	s := storageOf(v)
	if s.start == s.end || w.seen[s] {
		return
	}
	w.seen[s] = true
	w.references = append(w.references, reference{s, v.Type(), at})

	if v.Kind() == reflect.Pointer {
		w.visit(v.Elem(), &place{parent: at, isTarget: true})
	} else {
		w.visitElements(v, at)
	}
}

// noteMarshaled notes the storage of a map or slice that has its own methods. Each place restores a copy of it.
func (w *walk) noteMarshaled(v reflect.Value, at *place) {
	if kind := v.Kind(); (kind != reflect.Map && kind != reflect.Slice) || v.IsNil() {
		return
	}
	if s := storageOf(v); s.start < s.end {
		w.references = append(w.references, reference{s, v.Type(), at})
	}
}

// visitElements visits the elements of a list or a map, until half of the remaining visits are spent.
// So one large collection does not hide the fields after it.
func (w *walk) visitElements(v reflect.Value, at *place) {
	isMap := v.Kind() == reflect.Map
	if w.traitsOf(v.Type().Elem()).isInert && (!isMap || w.traitsOf(v.Type().Key()).isInert) {
		return
	}

	reserve, unseen := w.left/2, v.Len()
	element := &place{parent: at, step: "[*]"}
	if isMap {
		key := &place{parent: at, step: keyStep}
		for pair := v.MapRange(); w.left > reserve && pair.Next(); unseen-- {
			w.visit(pair.Key(), key)
			w.visit(pair.Value(), element)
		}
	} else {
		// The newest elements of a list are usually its last.
		for ; w.left > reserve && unseen > 0; unseen-- {
			w.visit(v.Index(unseen-1), element)
		}
	}
	w.isPartial = w.isPartial || unseen > 0
}

// findOverlaps reports storage that overlaps, as with a pointer to a field or an element, or a part of a slice.
func (w *walk) findOverlaps() {
	slices.SortStableFunc(w.references, func(x, y reference) int { return cmp.Compare(x.start, y.start) })
	var furthest reference
	for _, r := range w.references {
		if r.start < furthest.end {
			w.report(flawOverlap, r.of, r.at, furthest.at)
		}
		if r.end > furthest.end {
			furthest = r
		}
	}
}

// visitMarshaler reads back what a marshaler writes. Its errors and panics may quote the program's data,
// so they are not logged.
func (w *walk) visitMarshaler(v reflect.Value, t *traits, at *place) {
	if t.isCostly || (w.isLarge && !t.isSmall) {
		return
	}

	// A method may tidy its receiver. On a shallow copy, only a part of that work would reach the value.
	// The values of a map have no address, so the codec copies them too.
	if !v.CanAddr() {
		copied := reflect.New(v.Type()).Elem()
		copied.Set(v)
		v = copied
	}
	original, restored := v.Addr().Interface().(marshaler), reflect.New(v.Type()).Interface().(marshaler)

	var written, rewritten []byte
	if !succeeds(func() (err error) { written, err = original.MarshalBinary(); return err }) {
		w.report(flawUnwritable, v.Type(), at, nil)
		return
	}
	w.left -= marshalVisits + len(written)/bytesPerVisit
	if len(written) > marshaledBytesMax {
		t.isCostly = true
		return
	}

	// The bytes may be the value's own memory, or a buffer that the next call uses again.
	written = bytes.Clone(written)
	switch {
	case !succeeds(func() error { return restored.UnmarshalBinary(bytes.Clone(written)) }):
		w.report(flawUnreadable, v.Type(), at, nil)
	case !succeeds(func() (err error) { rewritten, err = restored.MarshalBinary(); return err }):
		w.report(flawAltered, v.Type(), at, nil)
	case v.IsZero():
		// It has nothing to lose, and may come back in another form, as a decimal's nil does as 0.
	case !isPermutation(written, rewritten) && !reflect.DeepEqual(original, restored):
		w.report(flawAltered, v.Type(), at, nil)
	case losesZone(original, restored):
		w.report(flawZone, v.Type(), at, nil)
	case at.isInKey() && movesLocation(original, restored):
		w.report(flawZonedKey, v.Type(), at, nil)
	}
}

// succeeds reports whether a method of the program returns without an error or a panic.
func succeeds(method func() error) (ok bool) {
	defer func() { _ = recover() }()
	return method() == nil
}

// isPermutation ignores the order of bytes, because a correct marshaler may write a map in any order.
func isPermutation(x, y []byte) bool {
	return bytes.Equal(x, y) || bytes.Equal(slices.Sorted(slices.Values(x)), slices.Sorted(slices.Values(y)))
}

// zoned is a time.Time, or a type that embeds one.
type zoned interface {
	Location() *time.Location
	ZoneBounds() (start, end time.Time)
}

// losesZone reports whether a time has a zone with several offsets, and is restored with another zone.
func losesZone(original, restored marshaler) (loses bool) {
	before, ok := original.(zoned)
	if plain, isPlain := original.(*time.Time); !ok || (isPlain && codec.KeepsZone(*plain)) {
		return false
	}

	// The methods panic if they are promoted through a nil pointer.
	succeeds(func() error {
		start, end := before.ZoneBounds()
		isFixed := start.IsZero() && end.IsZero()
		loses = !isFixed && before.Location().String() != restored.(zoned).Location().String()
		return nil
	})
	return loses
}

// movesLocation reports whether a restored time has its zone at another address, which the operator == compares.
func movesLocation(original, restored marshaler) bool {
	before, ok := original.(*time.Time)
	return ok && before.Location() != restored.(*time.Time).Location()
}
