//go:build linux || darwin || windows

package object

// These tests generate types, and commands that change any value. They look at a value without the codec.

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/codec"
	"github.com/holdfast-io/holdfast/replica/sim"
)

// jungle has the recursive types, which package reflect cannot make.
type jungle struct {
	Number int8
	At     time.Time
	Data   []byte
	Next   *jungle
	List   []jungle
	Some   []*jungle
	Table  map[uint8]jungle
	Sets   map[string]map[bool]struct{}
}

var (
	keyTypes = []reflect.Type{
		reflect.TypeFor[bool](), reflect.TypeFor[int16](), reflect.TypeFor[uint64](), reflect.TypeFor[float32](),
		reflect.TypeFor[string](), reflect.TypeFor[[2]byte](), reflect.TypeFor[netip.Addr](), reflect.TypeFor[account](),
	}
	otherTypes = []reflect.Type{
		reflect.TypeFor[time.Time](), reflect.TypeFor[[]byte](), reflect.TypeFor[struct{}](), reflect.TypeFor[*jungle](),
	}
)

func oneOf[T any](r *rand.Rand, all []T) T { return all[r.IntN(len(all))] }

// generateType builds each type from earlier ones, so that several places have the same type.
func generateType(r *rand.Rand) reflect.Type {
	pool := []reflect.Type{oneOf(r, keyTypes), oneOf(r, otherTypes), oneOf(r, otherTypes)}
	structOf := func(count int) reflect.Type {
		fields := make([]reflect.StructField, count)
		for i := range fields {
			fields[i] = reflect.StructField{Name: fmt.Sprint("F", i), Type: oneOf(r, pool)}
		}
		return reflect.StructOf(fields)
	}
	for range 6 {
		part := oneOf(r, pool)
		pool = append(pool, oneOf(r, []reflect.Type{
			reflect.PointerTo(part), reflect.SliceOf(part), reflect.MapOf(oneOf(r, keyTypes), part), reflect.ArrayOf(r.IntN(3), part), structOf(2),
		}))
	}
	return structOf(6)
}

// survey is all that a program can see of a value, with a number for each pointer, slice and map.
type survey struct {
	text    strings.Builder
	numbers map[[3]any]int
	places  []reflect.Value
}

func surveyOf(v reflect.Value) *survey {
	s := &survey{numbers: map[[3]any]int{}}
	s.visit(v)
	return s
}

func describe(v reflect.Value) string { return surveyOf(v).text.String() }

func sortedKeys(v reflect.Value) []reflect.Value {
	return slices.SortedFunc(slices.Values(v.MapKeys()), func(x, y reflect.Value) int { return cmp.Compare(fmt.Sprint(x), fmt.Sprint(y)) })
}

func (s *survey) visit(v reflect.Value) {
	s.places = append(s.places, v)
	s.text.WriteString("(")
	defer s.text.WriteString(")")

	kind := v.Kind()
	isReference := kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Map
	switch at, isTime := reflect.TypeAssert[time.Time](v); {
	case isTime:
		s.text.WriteString(at.Format(time.RFC3339Nano) + at.AddDate(0, 6, 0).Format(time.RFC3339))
	case isReference && v.IsNil():
		s.text.WriteString("nil")
	case isReference && s.repeats(v):
	case kind == reflect.Pointer:
		s.visit(v.Elem())
	case kind == reflect.Map:
		for _, key := range sortedKeys(v) {
			fmt.Fprint(&s.text, key)
			s.visit(v.MapIndex(key))
		}
	case kind == reflect.Slice, kind == reflect.Array:
		for i := range v.Len() {
			s.visit(v.Index(i))
		}
	case kind == reflect.Struct && !marshals(v.Type()):
		for _, field := range v.Fields() {
			s.visit(field)
		}
	default:
		fmt.Fprint(&s.text, v)
	}
}

// repeats names a reference that the survey has met before, and reports whether it has.
func (s *survey) repeats(v reflect.Value) bool {
	length := 1
	if v.Kind() == reflect.Slice {
		length = v.Len()
	}
	if v.Kind() != reflect.Map && (length == 0 || v.Type().Elem().Size() == 0) {
		return false
	}
	key := [3]any{v.Pointer(), length, v.Type()}
	if number, ok := s.numbers[key]; ok {
		fmt.Fprint(&s.text, "#", number)
		return true
	}
	s.numbers[key] = len(s.numbers)
	return false
}

// mutation is one command. Its effect depends only on its seed and on the survey of the value.
type mutation struct {
	*rand.Rand
	places   []reflect.Value
	zones    []*time.Location
	overlaps bool // it may take a part of a slice, or the address of a field or an element
}

func mutate(root reflect.Value, seed uint64, zones []*time.Location, overlaps bool) {
	m := mutation{rand.New(rand.NewPCG(seed, 0)), surveyOf(root).places, zones, overlaps}
	m.change(root.Elem(), 6)
}

func (m mutation) change(v reflect.Value, depth int) {
	switch kind := v.Kind(); {
	case v.Type() == reflect.TypeFor[time.Time]():
		at := v.Interface().(time.Time)
		if at.IsZero() || m.IntN(3) == 0 {
			at = time.Unix(1e9+m.Int64N(1e9), m.Int64N(1e9)).In(oneOf(m.Rand, m.zones))
		}
		v.Set(reflect.ValueOf(at.AddDate(0, 1, 0)))
	case v.Type() == reflect.TypeFor[netip.Addr]():
		v.Set(reflect.ValueOf(netip.AddrFrom4([4]byte{3: byte(m.IntN(4))})))
	case kind == reflect.Bool:
		v.SetBool(m.IntN(2) == 0)
	case v.CanInt():
		v.SetInt(m.Int64() >> m.IntN(64) * int64(1-2*m.IntN(2)))
	case v.CanUint():
		v.SetUint(m.Uint64() >> m.IntN(64))
	case v.CanFloat():
		v.SetFloat(m.NormFloat64())
	case kind == reflect.String:
		v.SetString(strings.Repeat("ab", oneOf(m.Rand, []int{0, 1, 2, 70})))
	case v.Type().Size() == 0 || depth == 0:
	case kind == reflect.Struct:
		m.change(v.Field(m.IntN(v.NumField())), depth)
	case kind == reflect.Array:
		m.change(v.Index(m.IntN(v.Len())), depth)
	default:
		m.changeReference(v, depth)
	}
}

func (m mutation) changeReference(v reflect.Value, depth int) {
	t := v.Type()
	switch choice := m.IntN(20); {
	case choice == 0:
		v.SetZero()
	case choice < 6:
		m.share(v)
	case choice > 6 && !v.IsNil():
		m.changeContent(v, depth-1)
	case t.Kind() == reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
	case t.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(t))
	default:
		v.Set(reflect.MakeSlice(t, m.IntN(3), 4))
	}
}

// share lets a reference have the memory of another place.
func (m mutation) share(v reflect.Value) {
	var others []reflect.Value
	for _, place := range m.places {
		switch {
		case place.Type() == v.Type() && m.overlaps && v.Kind() == reflect.Slice && place.Len() > 1:
			others = append(others, place.Slice(1, place.Len()))
		case place.Type() == v.Type() && !place.IsNil():
			others = append(others, place)
		case m.overlaps && place.CanAddr() && place.Addr().Type() == v.Type():
			others = append(others, place.Addr())
		}
	}
	if len(others) > 0 {
		v.Set(oneOf(m.Rand, others))
	}
}

func (m mutation) changeContent(v reflect.Value, depth int) {
	element := reflect.New(v.Type().Elem()).Elem()
	switch kind := v.Kind(); {
	case kind == reflect.Pointer:
		m.change(v.Elem(), depth)
	case kind == reflect.Slice && v.Len() > 0 && m.IntN(3) > 0:
		m.change(v.Index(m.IntN(v.Len())), depth)
	case kind == reflect.Slice:
		m.change(element, depth)
		v.Set(reflect.Append(v.Slice3(0, v.Len(), v.Len()), element))
	case v.Len() == 0 || m.IntN(3) == 0:
		key := reflect.New(v.Type().Key()).Elem()
		m.change(key, 1)
		v.SetMapIndex(key, element)
	case m.IntN(4) == 0:
		v.SetMapIndex(oneOf(m.Rand, sortedKeys(v)), reflect.Value{})
	default:
		key := oneOf(m.Rand, sortedKeys(v))
		element.Set(v.MapIndex(key))
		m.change(element, depth)
		v.SetMapIndex(key, element)
	}
}

func someZones(t *testing.T) []*time.Location {
	return []*time.Location{
		time.UTC, time.FixedZone("", 5*3600+7*60), inZone(t, "America/New_York").Location(), inZone(t, "Australia/Lord_Howe").Location(),
	}
}

// TestRestoredValueOfAnyTypeDiffersOnlyIfTheAuditReports gives the same commands to a value and to its restored
// copy. Every fourth seed may make overlaps, which shows that the comparison finds what a snapshot loses.
func TestRestoredValueOfAnyTypeDiffersOnlyIfTheAuditReports(t *testing.T) {
	t.Parallel()
	zones, seeds := someZones(t), fulltest.Count(100, 2000)
	var shared, differing int
	for seed := range uint64(seeds) {
		r, overlaps := rand.New(rand.NewPCG(seed, 1)), seed%4 == 0
		running := reflect.New(generateType(r))
		for range 120 {
			mutate(running, r.Uint64(), zones, overlaps)
		}
		findings := audited(running.Interface(), 0)
		if strings.Contains(describe(running), "#") {
			shared++
		}

		snapshot, err := codec.AppendSnapshot(nil, running.Interface())
		noError(t, err)
		restored := reflect.New(running.Type().Elem())
		noError(t, codec.DecodeSnapshot(snapshot, restored.Interface()))
		got, want := describe(restored), describe(running)
		for i := 0; i < 60 && got == want; i++ {
			command := r.Uint64()
			mutate(restored, command, zones, overlaps)
			mutate(running, command, zones, overlaps)
			got, want = describe(restored), describe(running)
		}

		switch {
		case len(findings) > 0 && !overlaps:
			t.Fatalf("seed %d: the audit reports %q of the healthy %v", seed, findings, running.Type())
		case got != want && len(findings) == 0:
			t.Fatalf("seed %d, %v:\n got %s\nwant %s", seed, running.Type(), got, want)
		case got != want:
			differing++
		}
	}
	if shared < seeds/2 || differing == 0 {
		t.Errorf("%d of %d values share memory, and %d differ after a finding; want half, and some", shared, seeds, differing)
	}
}

// TestNodesAgreeThroughSnapshotsAndCrashes compares each node after each command with a value that was never stored.
func TestNodesAgreeThroughSnapshotsAndCrashes(t *testing.T) {
	t.Parallel()
	type node = Object[jungle, uint64, string]
	zones, restarts := someZones(t), 0
	change := func(value *jungle, seed uint64) string {
		for i := range uint64(5) {
			mutate(reflect.ValueOf(value), 5*seed+i, zones, false)
		}
		return describe(reflect.ValueOf(value))
	}
	system := replica.NewSystem(func(c *replica.Context, deliver func(Reply[string])) *node {
		o := New(c, change, nil, deliver)
		if o.stateBytes > 0 {
			restarts++
		}
		return o
	}, func(o *node, r Request[uint64]) {
		if r.Number%3 == 0 {
			o.log.Compact()
		}
		o.Ask(r)
	})

	s := sim.Scenario[Request[uint64], Reply[string]]{System: system, Calm: time.Second}
	s.Storm = 2 * time.Second
	s.Faults = replica.Faults{Crashes: 6, PowerLosses: 1, Cuts: 1}
	s.Prepare = func(w *sim.World[Request[uint64], Reply[string]]) {
		var kept jungle
		first := s.Seed << 32
		wanted := []string{"", change(&kept, first+1)}
		w.Every(50*time.Millisecond, func() {
			number := uint64(len(wanted) - 1)
			for id := range replica.ID(3) {
				w.Ask(id+1, Request[uint64]{Client: "writer", Number: number, Command: first + number})
			}
		})
		w.OnDeliver = func(id replica.ID, r Reply[string]) {
			if r.Error == "" && r.Result != wanted[r.Number] {
				w.Fail(fmt.Errorf("%v after command %d:\n got %s\nwant %s", id, r.Number, r.Result, wanted[r.Number]))
			}
			if int(r.Number) == len(wanted)-1 {
				wanted = append(wanted, change(&kept, first+r.Number+1))
			}
		}
	}

	for s.Seed = range uint64(fulltest.Count(5, 60)) {
		noError(t, s.Run())
	}
	noError(t, s.Search(1)) // runs its seed twice, which shows that no address or order of a map enters a snapshot
	if restarts < 5 {
		t.Errorf("nodes have restarted from %d snapshots, want at least 5", restarts)
	}
}
