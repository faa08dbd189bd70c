package plain

// Goal: for any type, the package returns the result of encoding/json or none. Method: random types,
// with random values and with texts that are almost theirs, compared with encoding/json.

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Types that package reflect cannot make: with names, with methods, or within themselves.
type (
	// byPointer has a form that shows whether it had an address.
	byPointer struct{ N int8 }
	shouted   string
	evenZero  struct{ N int8 }
	tree      struct {
		Name     string
		Children []tree `json:",omitempty"`
		Next     *tree
	}
	namedPointer *byPointer
	octet        uint8
	price        float64
	names        []string
	// Audit and audit are embedded.
	Audit struct {
		By string
		At time.Time `json:"at,omitzero"`
	}
	audit struct {
		Audit
		Version int `json:"v,omitempty"`
	}
	promoting struct {
		First string
		audit
		Last *int
	}
	shadowing struct {
		Audit
		By int
	}
	behindPointer struct{ *Audit }
	taggedEmbed   struct {
		Audit `json:"audit"`
	}
	stamped struct{ time.Time }
)

func (b *byPointer) MarshalJSON() ([]byte, error) {
	if b.N == 13 {
		return nil, errors.New("unlucky")
	}
	return fmt.Appendf(nil, `[ %d, "<" ]`, b.N), nil
}

func (b *byPointer) UnmarshalJSON(text []byte) error {
	b.N += int8(len(text))
	return nil
}

func (s shouted) MarshalText() ([]byte, error) { return []byte(strings.ToUpper(string(s))), nil }

func (s *shouted) UnmarshalText(text []byte) error {
	*s = shouted(strings.ToLower(string(text)))
	return nil
}

func (e evenZero) IsZero() bool { return e.N%2 == 0 }

func typesOf(values ...any) (list []reflect.Type) {
	for _, v := range values {
		list = append(list, reflect.TypeOf(v))
	}
	return list
}

var (
	commonLeaves = typesOf(false, 0, int8(0), int16(0), int32(0), int64(0), uint(0), uint8(0), uint16(0), uint32(0), uint64(0),
		"", "", word(""), float32(0), 0.0, price(0), time.Time{}, time.Second, names{}, promoting{}, none{})
	rareLeaves = append(typesOf(byPointer{}, shouted(""), evenZero{}, tree{}, namedPointer(nil), octet(0), shadowing{}, behindPointer{},
		taggedEmbed{}, stamped{}, struct{ time.Time }{}, struct{ byPointer }{}, json.Number(""), json.RawMessage{}, netip.Addr{}, uintptr(0),
		marshals(0), pointerMarshals(0), everything{}, caseTwins{}, [0]int{}, complex64(0)),
		reflect.TypeFor[any](), reflect.TypeFor[json.Marshaler]())
	keyTypes = typesOf("", "", "", word(""), shouted(""), 0, json.Number(""))

	commonTags = []string{"", "", "", "", ",omitempty", ",omitempty", ",omitzero", "%c", "%c,omitempty", "field_%c"}
	rareTags   = []string{"-", "-,", "same", "A", ",string", ",omitempty,omitzero", "<%c>", "ä%c", ",unknown", "a b"}
)

func pick[T any](random *rand.Rand, list []T) T { return list[random.IntN(len(list))] }

func pickMostly[T any](random *rand.Rand, common, rare []T) T {
	if random.IntN(8) == 0 {
		return pick(random, rare)
	}
	return pick(random, common)
}

func generateType(random *rand.Rand, depth int) reflect.Type {
	switch n := random.IntN(16); {
	case depth == 0 || n < 5:
		return pickMostly(random, commonLeaves, rareLeaves)
	case n < 7:
		return reflect.PointerTo(generateType(random, depth-1))
	case n < 9:
		return reflect.SliceOf(generateType(random, depth-1))
	case n < 11:
		return reflect.MapOf(pick(random, keyTypes), generateType(random, depth-1))
	case n < 12:
		return reflect.ArrayOf(random.IntN(3), generateType(random, depth-1))
	}
	fields := make([]reflect.StructField, random.IntN(6))
	for i := range fields {
		tag := strings.ReplaceAll(pickMostly(random, commonTags, rareTags), "%c", string(rune('a'+i)))
		fields[i] = reflect.StructField{Name: string(rune('A' + i)), Type: generateType(random, depth-1), Tag: reflect.StructTag(`json:"` + tag + `"`)}
	}
	return reflect.StructOf(fields)
}

var (
	edgeFloats = []float64{math.Copysign(0, -1), 1e-6, 9.999999e-7, 1e-7, 1e21, 9.9999999e20, 1e20, math.MaxFloat64, math.MaxFloat32,
		math.SmallestNonzeroFloat64, math.NaN(), math.Inf(-1), 1 << 53}
	zones = []*time.Location{time.UTC, time.UTC, time.FixedZone("", 3600), time.FixedZone("odd", -12345), time.FixedZone("", 0), time.FixedZone("far", 25*3600)}
)

func generateFloat(random *rand.Rand) float64 {
	switch random.IntN(6) {
	case 0:
		return pick(random, edgeFloats)
	case 1:
		return math.Float64frombits(random.Uint64())
	case 2:
		return random.NormFloat64() * math.Pow10(random.IntN(34)-10)
	}
	return float64(random.IntN(200_000)-1000) / 100
}

// generateValue changes a zero value.
func generateValue(random *rand.Rand, v reflect.Value, depth int) {
	if !v.CanSet() && v.Kind() != reflect.Struct || depth == 0 || random.IntN(6) == 0 {
		return
	}
	switch number := random.Uint64() >> random.IntN(64); {
	case v.Type() == reflect.TypeFor[time.Time]():
		at := pick(random, []time.Time{{}, time.Unix(int64(number>>25), 0), time.Unix(1e9, int64(number>>8))})
		v.Set(reflect.ValueOf(at.In(pick(random, zones))))
	case v.Type() == reflect.TypeFor[json.RawMessage]():
		v.SetBytes(randomJSON(random, 2))
	case v.Type() == reflect.TypeFor[json.Number]():
		v.SetString(fmt.Sprint(number))
	case v.CanInt():
		v.SetInt(int64(number))
	case v.CanUint():
		v.SetUint(number)
	case v.CanFloat():
		v.SetFloat(generateFloat(random))
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.String:
		v.SetString(pick(random, strange))
	default:
		generateParts(random, v, depth-1)
	}
}

func generateParts(random *rand.Rand, v reflect.Value, depth int) {
	part := func(t reflect.Type) reflect.Value {
		made := reflect.New(t).Elem()
		generateValue(random, made, depth)
		return made
	}
	switch t := v.Type(); t.Kind() {
	case reflect.Interface:
		if t.NumMethod() == 0 {
			v.Set(part(generateType(random, 1)))
		}
	case reflect.Pointer:
		v.Set(part(t.Elem()).Addr())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(t, 0, 0))
		for range random.IntN(6) {
			v.Set(reflect.Append(v, part(t.Elem())))
		}
	case reflect.Array:
		for i := range v.Len() {
			v.Index(i).Set(part(t.Elem()))
		}
	case reflect.Map:
		v.Set(reflect.MakeMap(t))
		for range random.IntN(4) {
			if key := part(t.Key()); t.Key() != reflect.TypeFor[shouted]() || v.Len() == 0 { // two keys with one text have no order
				v.SetMapIndex(key, part(t.Elem()))
			}
		}
	case reflect.Struct:
		for _, field := range v.Fields() {
			generateValue(random, field, depth)
		}
	}
}

var (
	token  = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|[-+.\w]+|\[\]|\{\}`)
	tokens = []string{"null", "null", "null", "[]", "{}", "[null]", "0", "-0", "-1", "1.0", "1e2", "1e39", "1.", "01.5", "0.000000000000001", "9007199254740993", "0.1234567890123456789", "1e999", "256", "true", `""`, `"A"`, `"a"`, `"B"`,
		`"\u0041"`, `"\ud83d\ude42"`, `"\ud83d"`, "9223372036854775807", "9223372036854775808", "-9223372036854775808", "-9223372036854775809",
		"18446744073709551615", "18446744073709551616", `"2026-01-02T03:04:05+01:00"`, `"2026-01-02T03:04:05\u005a"`, `"2026-01-02"`}
)

// vary returns a text that is like the text of one value, or has the members of two.
func vary(random *rand.Rand, text, second []byte) []byte {
	switch random.IntN(6) {
	case 0:
		return spoil(random, text)
	case 1:
		var spaced bytes.Buffer
		_ = json.Indent(&spaced, text, " ", "\t") // the text is valid
		return spaced.Bytes()
	case 2:
		return slices.Concat(text[:len(text)-1], []byte(","), second[1:])
	}
	places := token.FindAllIndex(text, -1)
	if len(places) == 0 {
		return text
	}
	at := pick(random, places)
	return slices.Concat(text[:at[0]], []byte(pick(random, tokens)), text[at[1]:])
}

// describe prints all that a program can see of a value. Unlike reflect.DeepEqual it tells 0 from -0, and shows capacities.
func describe(to *strings.Builder, v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if fmt.Fprint(to, "&", v.IsNil()); !v.IsNil() && v.Type() != reflect.TypeFor[*time.Location]() {
			describe(to, v.Elem())
		}
	case reflect.Slice:
		fmt.Fprint(to, "[", v.IsNil(), v.Len(), v.Cap())
		for i := range v.Len() {
			describe(to, v.Index(i))
		}
	case reflect.Map:
		keys := v.MapKeys()
		slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(fmt.Sprintf("%#v", a), fmt.Sprintf("%#v", b)) })
		for _, key := range keys {
			describe(to, v.MapIndex(key))
		}
	case reflect.Struct:
		for _, field := range v.Fields() {
			describe(to, field)
		}
	case reflect.Float32, reflect.Float64:
		fmt.Fprint(to, " ", math.Float64bits(v.Float()))
	}
}

func isIdentical(a, b reflect.Value) bool {
	var one, other strings.Builder
	describe(&one, a)
	describe(&other, b)
	return reflect.DeepEqual(a.Interface(), b.Interface()) && one.String() == other.String()
}

// tally counts the cases that the package has handled by itself.
type tally struct{ encoded, decoded, refused int }

// checkEncode returns the text of a random value, or nil if it has none.
func (c *tally) checkEncode(t *testing.T, random *rand.Rand, kind reflect.Type) []byte {
	t.Helper()
	value := reflect.New(kind)
	generateValue(random, value.Elem(), 6)
	want, err := json.Marshal(value.Interface())
	got, ok := PlanOf(kind).Encode(value.Interface())
	if ok != (err == nil) || !bytes.Equal(got, want) {
		t.Fatalf("%v: got %q (%v), want %q (%v)", kind, got, ok, want, err)
	}
	c.encoded++
	return want
}

// checkDecode decodes a text into a value that has the text before, which may be empty.
func (c *tally) checkDecode(t *testing.T, kind reflect.Type, before, text []byte) {
	t.Helper()
	got, want := reflect.New(kind), reflect.New(kind)
	_ = json.Unmarshal(before, got.Interface())
	_ = json.Unmarshal(before, want.Interface())
	wrong := json.Unmarshal(text, want.Interface())
	plan, buffer := PlanOf(kind), bytes.Clone(text)
	accepted := plan.Decode(buffer, got.Interface())
	clear(buffer)
	if accepted {
		c.decoded++
	} else {
		c.refused++
		_ = json.Unmarshal(text, got.Interface())
	}
	if accepted && wrong != nil || (wrong == nil || !plan.IsFlat()) && !isIdentical(got, want) {
		t.Fatalf("%v: %q after %q gives %+v (accepted: %v), want %+v (%v)", kind, text, before, got.Elem(), accepted, want.Elem(), wrong)
	}
}

// checkType tries a random type, and a text besides those of its values.
func (c *tally) checkType(t *testing.T, seed uint64, extra []byte) {
	t.Helper()
	random := rand.New(rand.NewPCG(seed, 5))
	kind := generateType(random, 4)
	if PlanOf(kind) == nil {
		return
	}
	c.checkDecode(t, kind, nil, extra)
	for range 4 {
		text, second := c.checkEncode(t, random, kind), c.checkEncode(t, random, kind)
		if text == nil || second == nil {
			continue
		}
		c.checkDecode(t, kind, nil, text)
		c.checkDecode(t, kind, second, text)
		checkReread(t, kind, text)
		for range 4 {
			c.checkDecode(t, kind, nil, vary(random, text, second))
		}
	}
}

func TestGeneratedTypesEqualEncodingJSON(t *testing.T) {
	var c tally
	types := fulltest.Count(600, 6_000)
	for seed := range types {
		c.checkType(t, uint64(seed), []byte("null"))
	}
	if c.encoded < 2*types || c.decoded < 2*types || c.refused < 2*types {
		t.Errorf("got %+v for %d types, want at least twice as many of each", c, types)
	}
}

func FuzzGeneratedTypes(f *testing.F) {
	for seed, text := range tokens {
		f.Add(uint64(seed), []byte(`{"A":`+text+`,"B":[`+text+`]}`))
	}
	f.Fuzz(func(t *testing.T, seed uint64, text []byte) { new(tally).checkType(t, seed, text) })
}

type order struct {
	ID, Customer, Status string
	Lines                []orderLine
	Address              *struct{ Name, Street, City, Country string }
	Labels               map[string]string
	CreatedAt, UpdatedAt time.Time
}

type orderLine struct {
	SKU, Name string
	Quantity  int
	Price     float64
	Currency  string
}

func orderText(lines int) []byte {
	const line = `{"SKU":"SKU-07907","Name":"Copper picture frame, blue","Quantity":4,"Price":81.06,"Currency":"GBP"}`
	return []byte(`{"ID":"order-00000001","Customer":"customer-007919","Status":"placed","Lines":[` + strings.Repeat(line+",", lines-1) + line +
		`],"Address":{"Name":"Goods reception","Street":"2 Harbour Road","City":"Bristol","Country":"GB"},` +
		`"Labels":{"campaign":"spring","channel":"web","warehouse":"west-1"},"CreatedAt":"2026-03-01T09:00:01.234567Z","UpdatedAt":"2026-03-01T09:00:01Z"}`)
}

func TestOrderNeedsNoEncodingJSON(t *testing.T) {
	plan, text := PlanOf(reflect.TypeFor[order]()), orderText(16)
	var o order
	if !plan.Decode(text, &o) || plan.Delegates() || plan.IsFlat() {
		t.Fatalf("got %+v, delegates: %v, flat: %v; want the order and neither", o, plan.Delegates(), plan.IsFlat())
	}
	first, _ := plan.Encode(&o)
	plan.Encode(new(order)) // it uses the same buffer
	if !bytes.Equal(first, text) {
		t.Errorf("got %s, want %s", first, text)
	}
}

// A caller keeps unknown members unless the plan says that there can be none.
func TestUnknownMembersAreRefusedUnlessThePlanDelegates(t *testing.T) {
	if PlanOf(reflect.TypeFor[order]()).Decode([]byte(`{"Lines":[{"Colour":"red"}]}`), new(order)) {
		t.Error("an order with an unknown member is accepted")
	}
	if plan := PlanOf(reflect.TypeFor[tree]()); !plan.Decode([]byte(`{"Next":{"Colour":"red"}}`), new(tree)) || !plan.Delegates() {
		t.Error("a tree is refused, or does not delegate")
	}
}

func TestCycleIsRefused(t *testing.T) {
	loop := new(tree)
	loop.Next = loop
	if body, ok := PlanOf(reflect.TypeFor[tree]()).Encode(loop); ok {
		t.Errorf("got %.50s, want a refusal", body)
	}
}

// BenchmarkOrder asks: how much time does the package save for an order of 1.9 KB?
func BenchmarkOrder(b *testing.B) {
	plan, text := PlanOf(reflect.TypeFor[order]()), orderText(16)
	var o order
	plan.Decode(text, &o)
	measure := func(name string, do func()) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				do()
			}
		})
	}
	measure("decode", func() { plan.Decode(text, new(order)) })
	measure("decode/json", func() { _ = json.Unmarshal(text, new(order)) })
	measure("reread", func() { plan.Reread(text, new(order)) })
	measure("encode", func() { plan.Encode(&o) })
	measure("encode/json", func() { _, _ = json.Marshal(&o) })
	measure("valid", func() { Valid(text) })
}
