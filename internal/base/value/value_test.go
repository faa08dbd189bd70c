package value_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/value"
	"github.com/holdfast-io/holdfast/internal/program/service/members"
)

// Goal: two texts are equal exactly if they spell one value of their type. Method: tables over one
// type with every kind of field, and laws over seeded values.

type state int

func (s state) MarshalText() ([]byte, error) { return []byte([]string{"open", "paid"}[s]), nil }

type line struct {
	SKU   string
	Count int
}

type stamp struct{ By string }

type order struct {
	stamp
	Item   string
	Cents  int64
	Rate   float64
	ID     int64 `json:"id,string"`
	Other  int   `json:"ID"`
	VIP    bool  `json:",omitempty"`
	State  state
	At     time.Time
	Limit  *int
	Main   line
	Extra  *line
	Pair   [2]line
	Lines  []line
	Counts map[string]int
	ByName map[string]line
	Meta   any
	Next   *order
}

func typeOf[T any]() *value.Type {
	return members.ValueType(reflect.TypeFor[T](), func(reflect.Type) (reflect.Type, bool, bool) { return nil, false, false })
}

func differences(t *testing.T, old, now string, of *value.Type) (list []string) {
	t.Helper()
	a, okA := value.Of([]byte(old), of)
	b, okB := value.Of([]byte(now), of)
	if !okA || !okB {
		t.Fatalf("%s or %s is no JSON", old, now)
	}
	for d := range value.Differences(a, b) {
		list = append(list, fmt.Sprintf("%s (%s): %s, %s", d.Path, d.Field, d.Old, d.New))
	}
	if same := a.String() == b.String(); same != (len(list) == 0) {
		t.Errorf("%s and %s have the canonical texts %s and %s, but the differences %q", old, now, &a, &b, list)
	}
	return list
}

func TestSpellingsOfOneValueAreEqual(t *testing.T) {
	zero, _ := json.Marshal(order{})
	for _, c := range [][2]string{
		{`{"Item":"tea","Cents":5}`, " {\n\t\"Cents\" : 5 , \"Item\": \"tea\"}\r\n"},
		{`{"Item":"tea"}`, `{"item":"t\u0065a","VIP":false,"Lines":null,"Cents":null}`},
		{`{"Item":"<é>/"}`, `{"Item":"\u003c\u00e9\u003e\/"}`},
		{`{}`, string(zero)},
		{`{"Rate":1500}`, `{"Rate":1.50E+3}`},
		{`{"Rate":-0.0}`, `{"Rate":0e5}`},
		{`{"Rate":1e-7}`, `{"Rate":0.00000010}`},
		{`{"Rate":1e21}`, `{"Rate":1000000000000000000000}`},
		{`{"At":"2026-01-02T03:04:05Z"}`, `{"At":"2026-01-02T03:04:05.000+00:00"}`},
		{`{"Lines":[{"SKU":"a"}],"ByName":{"x":{}}}`, `{"Lines":[{"Count":0,"SKU":"a"}],"ByName":{"x":{"Count":0}}}`},
		{`{"Next":{"Item":"a"}}`, `{"Next":{"Item":"a","State":"open","By":"","id":"0"}}`},
		{`{"Lost":"","Gone":{"A":0,"B":[]}}`, `{}`},
	} {
		if list := differences(t, c[0], c[1], typeOf[order]()); list != nil {
			t.Errorf("%s and %s: got %q, want no difference", c[0], c[1], list)
		}
	}
}

func TestDifferencesNameThePlaceAndBothValues(t *testing.T) {
	long := strings.Repeat("x", 200)
	for _, c := range [][3]string{
		{`{"Item":"tea"}`, `{"Item":"Tea"}`, `Item (Item): "tea", "Tea"`},
		{`{}`, `{"State":"paid"}`, `State (State): "open", "paid"`},
		{`{"Cents":616581622363398142}`, `{"Cents":616581622363398143}`, `Cents (Cents): 616581622363398142, 616581622363398143`},
		{`{}`, `{"Limit":0}`, `Limit (Limit): null, 0`},
		{`{}`, `{"Extra":{"Count":0}}`, `Extra (Extra): null, {}`},
		{`{}`, `{"Main":{"Count":2}}`, `Main.Count (Main.Count): 0, 2`},
		{`{"Counts":{}}`, `{"Counts":{"a":0}}`, `Counts["a"] (Counts[]): nothing, 0`},
		{`{"Counts":{"a":1}}`, `{"Counts":{"A":1,"a":1}}`, `Counts["A"] (Counts[]): nothing, 1`},
		{`{"Meta":{}}`, `{"Meta":{"a":null}}`, `Meta["a"] (Meta[]): nothing, null`},
		{`{"Lines":[{},{"SKU":"a"}]}`, `{"Lines":[{},{"SKU":"b"}]}`, `Lines[1].SKU (Lines[].SKU): "a", "b"`},
		{`{"Lines":[]}`, `{"Lines":[{}]}`, `Lines[0] (Lines[]): nothing, {}`},
		{`{"Lost":"x"}`, `{}`, `Lost (Lost): "x", nothing`},
		{`{"Cents":5}`, `{"Cents":5,"cents":0}`, `Cents (Cents): nothing, 0`},
		{`{"ID":1}`, `{"ID":1,"id":"1"}`, `id (id): "0", "1"`},
		{``, `null`, ` (): nothing, null`},
		{`"` + long + `a"`, `"` + long + `b"`, ` (): …` + long[:40] + `a", …` + long[:40] + `b"`},
	} {
		if got := differences(t, c[0], c[1], typeOf[order]()); !slices.Equal(got, c[2:]) {
			t.Errorf("%s and %s: got %q, want %q", c[0], c[1], got, c[2])
		}
	}
}

// Hashes in journals cover these bytes.
func TestCanonicalTextIsStable(t *testing.T) {
	const text = `{"Rate":12.50e-1,"Item":"\u003c\"\\\n\t","Meta":[1e21,1e20,1e-22,-0.5,true,{"b":0,"a":null}],"At":"2026-01-02T03:04:05.10+01:00","Cents":0}`
	const want = `{"at":"2026-01-02T03:04:05.1+01:00","item":"<\"\\\n\u0009","meta":[1e21,100000000000000000000,1e-22,-0.5,true,{"a":null,"b":0}],"rate":1.25}`
	if got := value.Canonical([]byte(text), typeOf[order]()); string(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got := value.Canonical([]byte("{oops"), nil); string(got) != "{oops" {
		t.Errorf("bytes that are no JSON became %s", got)
	}
}

func randomOrder(r *rand.Rand) order {
	text := func() string { return strings.Repeat([]string{"", "é", `"`, "<"}[r.IntN(4)], r.IntN(2)*r.IntN(400)) }
	o := order{Item: text(), Cents: r.Int64N(2), Rate: float64(r.IntN(2)) / 3, VIP: r.IntN(2) == 0, Main: line{text(), r.IntN(2)}}
	for range r.IntN(2) * r.IntN(40) {
		o.Lines = append(o.Lines, line{text(), r.IntN(2)})
	}
	if r.IntN(2) == 0 {
		o.Counts = map[string]int{text(): r.IntN(2)}
	}
	return o
}

func TestValuesAndOutlinesDifferExactlyIfTheirGoValuesDo(t *testing.T) {
	r, of := rand.New(rand.NewPCG(1, 2)), typeOf[order]()
	for range 500 {
		a := randomOrder(r)
		b := a
		if other := randomOrder(r); r.IntN(3) > 0 {
			b.Main, b.Counts = other.Main, other.Counts
		}
		x, _ := json.Marshal(a)
		y, _ := json.MarshalIndent(b, "", " ")
		var outlines []string
		for _, text := range [][]byte{x, y} {
			v, _ := value.Of(text, of)
			outline := value.Outline(v, 300)
			if outlines = append(outlines, string(outline)); len(outline) > 300 || !json.Valid(outline) {
				t.Fatalf("the outline has %d bytes or is no JSON: %s", len(outline), outline)
			}
		}
		want := reflect.DeepEqual(a, b)
		if got := differences(t, string(x), string(y), of) == nil; got != want || (outlines[0] == outlines[1]) != want {
			t.Fatalf("%s and %s: equal is %v, want %v; the outlines are %q", x, y, got, want, outlines)
		}
	}
}

func TestOutlineKeepsSmallFieldsBesideLargeOnes(t *testing.T) {
	v, _ := value.Of([]byte(`{"Cents":5,"Item":"`+strings.Repeat("x", 5000)+`"}`), typeOf[order]())
	if got := string(value.Outline(v, 200)); !strings.HasPrefix(got, `{"Cents":5,"Item":"xxxxxxxxxxxxxxxx… (5002 bytes, `) {
		t.Errorf("got %s", got)
	}
}

func TestLayoutsFindTheSpellingsOfEarlierTypes(t *testing.T) {
	type parcel struct {
		To, Note, Coupon string
		Kilos            int
		Lines            []line
		Sent             time.Time
	}
	now, _ := json.Marshal(parcel{To: "<ann>", Kilos: 2, Lines: []line{{SKU: "a"}, {SKU: "b"}}})
	const lines, sent = `"Lines":[{"SKU":"a","Count":0},{"SKU":"b","Count":0}]`, `"Sent":"0001-01-01T00:00:00Z"`
	for old, want := range map[string]bool{
		`{"To":"\u003cann\u003e","Note":"","Kilos":2,` + lines + `}`:                                   true,
		`{"To":"\u003cann\u003e","Coupon":"","Kilos":2,"Lines":[{"SKU":"a"},{"SKU":"b"}]}`:             true,
		`{` + sent + `,"Kilos":2,"Coupon":"","To":"\u003cann\u003e",` + lines + `,"Note":""}`:          true,
		`{"Kilos":2,"To":"\u003cann\u003e",` + lines + `,"Note":"",` + sent + `}`:                      true,
		`{"To":"\u003cann\u003e","Note":"","Coupon":"",` + lines + `,` + sent + `}`:                    false, // Kilos is not zero
		`{"To":"\u003cbob\u003e","Note":"","Coupon":"","Kilos":2,` + lines + `,` + sent + `}`:          false,
		`{"To":"\u003cann\u003e","Note":"","Coupon":"","Kilos":2,` + lines + `,` + sent + `,"Lost":0}`: false,
	} {
		of, tries := typeOf[parcel](), 0
		fits := func(text []byte) bool { tries++; return string(text) == old }
		var layouts value.Layouts
		if got := layouts.Find(now, of, fits); got != want {
			t.Errorf("%s: found is %v, want %v", old, got, want)
		}
		if tries = 0; want && (!layouts.Find(now, of, fits) || tries != 1) {
			t.Errorf("%s: with its layout known, the search took %d tries, want one", old, tries)
		}
	}
}

func FuzzCanonicalTextIsAFixedPoint(f *testing.F) {
	f.Add([]byte(`{"Item":"\ud800","cents":1e400,"Next":{"Lines":[{"a":[]}]},"At":"x"}`))
	of := typeOf[order]()
	f.Fuzz(func(t *testing.T, text []byte) {
		v, ok := value.Of(text, of)
		if !ok || len(text) == 0 {
			return
		}
		once := v.String()
		if list := differences(t, string(text), once, of); list != nil || len(value.Outline(v, 100)) > 100 {
			t.Errorf("%s has the canonical text %s, with the differences %q, and the outline %s", text, once, list, value.Outline(v, 100))
		}
	})
}

// BenchmarkLargeInput compares what a step adds for an input that it cannot keep whole with the
// encoding of that input.
func BenchmarkLargeInput(b *testing.B) {
	o, of := order{Item: "tea", Lines: slices.Repeat([]line{{"article", 2}}, 1000)}, typeOf[order]()
	text, _ := json.Marshal(o)
	b.Run("encode", func(b *testing.B) {
		for b.SetBytes(int64(len(text))); b.Loop(); {
			_, _ = json.Marshal(o)
		}
	})
	b.Run("keep", func(b *testing.B) {
		b.ReportAllocs()
		for b.SetBytes(int64(len(text))); b.Loop(); {
			v, _ := value.Of(text, of)
			_, _ = value.Outline(v, 1024), v.Bytes()
		}
	})
}
