package plain

import (
	"bytes"
	"hash/maphash"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"testing"
)

// wipe changes everything that a handler could change through a value, also beyond the length of a slice.
func wipe(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() && v.CanInterface() {
			wipe(v.Elem())
		}
	case reflect.Slice:
		whole := v.Slice(0, v.Cap())
		for i := range whole.Len() {
			wipe(whole.Index(i))
		}
	case reflect.Map:
		for _, key := range v.MapKeys() {
			wipe(v.MapIndex(key))
		}
		v.Clear()
	case reflect.Struct:
		for _, field := range v.Fields() {
			wipe(field)
		}
	}
	if v.CanSet() {
		v.SetZero()
	}
}

// checkReread reads a text several times, and destroys each result. Each has to be that of Decode.
func checkReread(t *testing.T, kind reflect.Type, text []byte) {
	t.Helper()
	text = slices.Concat(text, bytes.Repeat([]byte(" "), rereadBytesMin))
	plan, want := PlanOf(kind), reflect.New(kind)
	accepted := plan.Decode(text, want.Interface())
	for n := range 4 {
		got, buffer := reflect.New(kind), bytes.Clone(text)
		ok := plan.Reread(buffer, got.Interface())
		clear(buffer)
		if ok != accepted || !isIdentical(got, want) {
			t.Fatalf("%v: reading %d of %q gives %+v (%v), want %+v (%v)", kind, n+1, text, got.Elem(), ok, want.Elem(), accepted)
		}
		wipe(got.Elem())
	}
}

func keptOf(text []byte) *kept { return slots()[maphash.Bytes(seed, text)%slotCount].kept.Value() }

func TestValueIsKeptFromItsSecondReadingUntilACollection(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	plan, text := PlanOf(reflect.TypeFor[order]()), orderText(3)
	slots()[maphash.Bytes(seed, text)%slotCount] = slot{}
	for n, want := range []bool{false, true, true} {
		if ok := plan.Reread(text, new(order)); !ok || (keptOf(text) != nil) != want {
			t.Fatalf("reading %d: accepted: %v, kept: %v, want kept: %v", n+1, ok, keptOf(text) != nil, want)
		}
	}
	if plan.Reread(text, &order{ID: "other"}) {
		t.Error("a value that is not zero is accepted")
	}
	runtime.GC()
	if keptOf(text) != nil {
		t.Error("the value has outlasted a collection")
	}
}

func TestReadersOfOneTextDoNotShareAValue(t *testing.T) {
	type other order
	text := orderText(5)
	var readers sync.WaitGroup
	for n := range 4 {
		readers.Go(func() {
			for range 200 {
				o := new(order)
				var pointer any = o
				if n == 0 {
					pointer = (*other)(o)
				}
				ok := PlanOf(reflect.TypeOf(pointer).Elem()).Reread(text, pointer)
				if !ok || o.Lines[4].Quantity != 4 || o.Address.City != "Bristol" || o.Labels["channel"] != "web" {
					t.Errorf("got %+v, accepted: %v", o, ok)
					return
				}
				wipe(reflect.ValueOf(o))
			}
		})
	}
	readers.Wait()
}
