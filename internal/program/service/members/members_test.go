package members

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

// Goal: a value that passes through an older type keeps its unknown members, and nothing
// else changes. Method: laws over random values of types with different fields, compared
// with encoding/json, and cases for lists, maps and zeros.

func none(reflect.Type) (reflect.Type, bool, bool) { return nil, false, false }

func formOf[T any]() *Form { return Of(reflect.TypeFor[T](), none) }

type address struct{ City, Zip string }

type newAddress struct {
	City, Zip, Country string
}

type base struct{ ID string }

type newBase struct{ ID, Origin string }

type line struct {
	Article string
	Count   int
}

type newLine struct {
	Article string
	Count   int
	Price   int
}

// account is newAccount in older code.
type account struct {
	base
	Cents   int `json:"cents"`
	Home    address
	Work    *address `json:",omitempty"`
	Lines   []line
	By      map[string]line
	Since   time.Time
	Any     any
	Deep    []map[string]*address
	Numbers [3]int
	Cache   int `json:"-" holdfast:"volatile"`
}

type newAccount struct {
	newBase
	Paid    int
	Cents   int `json:"cents"`
	Home    newAddress
	Work    *newAddress `json:",omitempty"`
	Lines   []newLine
	By      map[string]newLine
	Since   time.Time
	Any     any
	Deep    []map[string]*newAddress
	Numbers [3]int
	Tags    []string
	Inner   struct{ A, B int }
}

// fill gives a value random contents.
func fill(v reflect.Value, r *rand.Rand) {
	switch v.Kind() {
	case reflect.Struct:
		if v.Type() == reflect.TypeFor[time.Time]() {
			v.Set(reflect.ValueOf(time.Unix(r.Int64N(1e9), 0).UTC()))
			return
		}
		for i := range v.NumField() {
			if f := v.Field(i); f.CanSet() || v.Type().Field(i).Anonymous {
				fill(f, r)
			}
		}
	case reflect.Int:
		v.SetInt(r.Int64N(3))
	case reflect.String:
		if v.CanSet() {
			v.SetString([]string{"", "a", `<"&\`, "ü,}", `{"Paid":1}`}[r.IntN(5)])
		}
	case reflect.Pointer:
		if r.IntN(2) == 0 {
			v.Set(reflect.New(v.Type().Elem()))
			fill(v.Elem(), r)
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), r.IntN(4), 4))
		for i := range v.Len() {
			fill(v.Index(i), r)
		}
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		for range r.IntN(4) {
			key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
			fill(key, r)
			fill(value, r)
			v.SetMapIndex(key, value)
		}
	case reflect.Interface:
		v.Set(reflect.ValueOf([]any{"x", 1.5, map[string]any{"Paid": 1.0}}[r.IntN(3)]))
	}
}

func text(t *testing.T, v any) []byte {
	t.Helper()
	body, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return body
}

// through decodes and encodes a text as a turn of older code does.
func through[T any](t *testing.T, stored []byte, change func(*T)) []byte {
	t.Helper()
	var old T
	if err := json.Unmarshal(stored, &old); err != nil {
		t.Fatalf("decode %s: %v", stored, err)
	}
	if change != nil {
		change(&old)
	}
	return formOf[T]().Carry(stored, text(t, old))
}

func TestOlderTypeWithoutChangesKeepsTheText(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 1_000 {
		var v newAccount
		fill(reflect.ValueOf(&v).Elem(), r)
		v.ID, v.Origin = "id", "here"
		stored := text(t, v)
		if got := through[account](t, stored, nil); string(got) != string(stored) {
			t.Fatalf("got  %s\nwant %s", got, stored)
		}
	}
}

func TestChangeByOlderCodeKeepsUnknownMembers(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for range 1_000 {
		var v newAccount
		fill(reflect.ValueOf(&v).Elem(), r)
		stored := text(t, v)
		got := through(t, stored, func(a *account) { a.Cents, a.Home.City = 77, "Rome" })
		var back newAccount
		if err := json.Unmarshal(got, &back); err != nil {
			t.Fatalf("decode %s: %v", got, err)
		}
		v.Cents, v.Home.City = 77, "Rome"
		if got, want := text(t, back), text(t, v); string(got) != string(want) {
			t.Fatalf("got  %s\nwant %s", got, want)
		}
	}
}

func TestTypeKnowsItsOwnText(t *testing.T) {
	r, form := rand.New(rand.NewPCG(5, 6)), formOf[newAccount]()
	for range 500 {
		var v newAccount
		fill(reflect.ValueOf(&v).Elem(), r)
		if stored := text(t, v); !form.Knows(stored) {
			form.Unknown(stored, func(path string, known []string) { t.Errorf("%s is not known beside %q", path, known) })
			t.Fatalf("in %s", stored)
		}
	}
}

// TestAMemberIsKnownIfEncodingJSONReadsIt compares Knows with DisallowUnknownFields.
func TestAMemberIsKnownIfEncodingJSONReadsIt(t *testing.T) {
	type inner struct{ Twice, Once int }
	type other struct{ Twice int }
	type tagged struct {
		X int `json:"Won"`
	}
	type plain struct{ Won int }
	type Hidden struct{ A int }
	type everything struct {
		inner
		other
		tagged
		plain
		*Hidden
		Named   inner `json:"named"`
		Skipped int   `json:"-"`
		Dash    int   `json:"-,"`
		Text    int   `json:",string"`
		Odd     int   `json:"a&b"`
		private int
	}
	_ = everything{}.private
	form := formOf[everything]()
	for _, name := range []string{"Twice", "Once", "once", "ONCE", "Won", "X", "A", "inner", "named", "Named", "Skipped", "-", "Text", "a&b", `a\u0026b`, "private", "Hidden", "ſ", ""} {
		body := []byte(`{"` + name + `":null}`)
		d := json.NewDecoder(strings.NewReader(string(body)))
		d.DisallowUnknownFields()
		var v everything
		want := d.Decode(&v)
		if got := form.Knows(body); got != (want == nil) {
			t.Errorf("%s: known %v, and encoding/json says %v", body, got, want)
		}
	}
}

func TestItemsOfAListKeepTheirOwnMembers(t *testing.T) {
	const stored = `{"Lines":[{"Article":"tea","Count":1,"Price":10},{"Article":"milk","Count":2,"Price":20},{"Article":"egg","Count":3,"Price":30}]}`
	for _, c := range []struct {
		name   string
		change func([]line) []line
		want   string
	}{
		{"the first is removed and another changed", func(l []line) []line { l[2].Count = 9; return l[1:] }, "milk:2:20 egg:9:30"},
		{"they are turned round", func(l []line) []line { slices.Reverse(l); return l }, "egg:3:30 milk:2:20 tea:1:10"},
		{"one is changed and one comes", func(l []line) []line { l[0].Count = 5; return append(l, line{"salt", 1}) }, "tea:5:10 milk:2:20 egg:3:30 salt:1:0"},
		{"one comes in front", func(l []line) []line { return append([]line{{"salt", 1}}, l...) }, "salt:1:0 tea:1:10 milk:2:20 egg:3:30"},
		{"one gets another name", func(l []line) []line { l[1].Article = "cream"; return l }, "tea:1:10 cream:2:20 egg:3:30"},
		{"one is replaced by two", func(l []line) []line { return append(l[:2], line{"salt", 1}, line{"oil", 1}) }, "tea:1:10 milk:2:20 salt:1:0 oil:1:0"},
		{"all go", func([]line) []line { return nil }, ""},
	} {
		type state struct{ Lines []line }
		type newState struct{ Lines []newLine }
		got := through(t, []byte(stored), func(s *state) { s.Lines = c.change(s.Lines) })
		var back newState
		if err := json.Unmarshal(got, &back); err != nil {
			t.Errorf("%s: decode %s: %v", c.name, got, err)
		}
		var lines []string
		for _, l := range back.Lines {
			lines = append(lines, strings.Join([]string{l.Article, string(text(t, l.Count)), string(text(t, l.Price))}, ":"))
		}
		if got := strings.Join(lines, " "); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestMembersOfDeletedObjectsAreDeleted(t *testing.T) {
	type state struct {
		Work *address           `json:",omitempty"`
		By   map[string]address `json:",omitempty"`
		Zero address            `json:",omitzero"`
	}
	const stored = `{"Work":{"City":"a","Country":"x"},"By":{"k":{"City":"b","Country":"y"},"m":{"Country":"z"}},"Zero":{"City":"c","Country":"v"}}`
	got := through(t, []byte(stored), func(s *state) { s.Work = nil; delete(s.By, "k"); s.Zero.City = "" })
	if want := `{"By":{"m":{"Country":"z","City":"","Zip":""}},"Zero":{"Country":"v"}}`; string(got) != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestDroppedMembersAreForgotten(t *testing.T) {
	form := formOf[account]()
	for _, path := range []string{"Paid", "Lines.Price", "Deep.Country"} {
		if err := form.Drop(path); err != nil {
			t.Error(err)
		}
	}
	var unknown []string
	const stored = `{"Paid":1,"Left":2,"Lines":[{"Price":1,"Cost":2}],"Deep":[{"a":{"Country":"x"}}],"Cache":7}`
	form.Unknown([]byte(stored), func(path string, _ []string) { unknown = append(unknown, path) })
	if want := []string{"Left", "Lines.Cost"}; !slices.Equal(unknown, want) {
		t.Errorf("got %q, want %q", unknown, want)
	}
	if got := form.Carry([]byte(stored), []byte(`{"cents":1}`)); string(got) != `{"Left":2,"cents":1}` {
		t.Errorf("got %s", got)
	}
	for path, says := range map[string]string{
		"cents": "the type has a field cents", "Home.City": "has a field", "Old.Part": "no field Old", "cents.x": "has no fields",
	} {
		if err := form.Drop(path); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("drop %s: got %v, want an error that says %q", path, err, says)
		}
	}
}

func TestRecursiveTypeHasAForm(t *testing.T) {
	type node struct {
		Name string
		Next *node
		All  []node
	}
	stored := []byte(`{"Name":"a","Next":{"Name":"b","Color":1,"Next":null,"All":null},"All":[{"Name":"c","Next":null,"All":null,"Color":2}]}`)
	if got := through[node](t, stored, nil); string(got) != string(stored) {
		t.Errorf("got  %s\nwant %s", got, stored)
	}
	if !formOf[[]map[string]int]().Knows([]byte(`[{"a":1}]`)) || formOf[[]map[string]int]() != nil {
		t.Error("a type without structs has a form")
	}
}

func FuzzCarryNeverPanicsAndKeepsKnownMembers(f *testing.F) {
	f.Add([]byte(`{"Paid":1,"cents":2}`), []byte(`{"cents":3}`))
	f.Add([]byte(`{"Lines":[{"x":1}],"By":{"a":{"y":[1,{"z":"]"}]}}}`), []byte(`{"Lines":[{}],"By":{"a":{}}}`))
	form := formOf[account]()
	f.Fuzz(func(t *testing.T, stored, fresh []byte) {
		got := form.Carry(stored, fresh)
		if !json.Valid(stored) || !json.Valid(fresh) {
			return
		}
		var want, is account
		if json.Unmarshal(stored, &is) != nil || json.Unmarshal(fresh, &want) != nil {
			return
		}
		is = account{}
		if err := json.Unmarshal(got, &is); err != nil || !reflect.DeepEqual(is, want) {
			t.Errorf("%s carried into %s is %s: %v", stored, fresh, got, err)
		}
	})
}

func BenchmarkKnows(b *testing.B) {
	v := newAccount{Lines: make([]newLine, 10), By: map[string]newLine{"a": {}, "b": {}}}
	body, _ := json.Marshal(v)
	form := formOf[newAccount]()
	b.Run("members", func(b *testing.B) {
		b.ReportAllocs()
		b.SetBytes(int64(len(body)))
		for b.Loop() {
			if !form.Knows(body) {
				b.Fatal("not known")
			}
		}
	})
	b.Run("encoding/json", func(b *testing.B) { // both ways, as in a turn
		b.ReportAllocs()
		b.SetBytes(int64(len(body)))
		for b.Loop() {
			var v newAccount
			_ = json.Unmarshal(body, &v)
			_, _ = json.Marshal(&v)
		}
	})
}

func TestMemberIsDroppedOnlyAtItsPath(t *testing.T) {
	type item struct{ ID int }
	type tree struct {
		List []item
		Map  map[string]item
		One  *item
		Next *tree
	}
	form := formOf[tree]()
	for _, path := range []string{"List.X", "Old"} {
		if err := form.Drop(path); err != nil {
			t.Fatal(err)
		}
	}
	const (
		stored = `{"Old":1,"List":[{"ID":1,"X":2}],"Map":{"a":{"ID":1,"X":3}},"One":{"ID":1,"X":4},"Next":{"Old":5,"List":[{"ID":1,"X":6}]}}`
		known  = `{"List":[{"ID":1}],"Map":{"a":{"ID":1}},"One":{"ID":1},"Next":{"List":[{"ID":1}]}}`
	)
	var kept []string
	form.Unknown(form.Carry([]byte(stored), []byte(known)), func(path string, _ []string) { kept = append(kept, path) })
	slices.Sort(kept)
	if want := []string{"Map.X", "Next.List.X", "Next.Old", "One.X"}; !slices.Equal(kept, want) {
		t.Errorf("got %q, want %q", kept, want)
	}
}

// Goal: a renamed field is noticed at any depth, for which its path must be one that the earlier type has recorded.
func TestDeepMemberOfARecursiveTypeHasARecordedPath(t *testing.T) {
	type before struct {
		Note        string
		Left, Right *before
		Named       map[string]struct{ Next *before }
	}
	type after struct {
		Memo        string
		Left, Right *after
		Named       map[string]struct{ Next *after }
	}
	none := func(reflect.Type) (reflect.Type, bool, bool) { return nil, false, false }
	old, next := Open(reflect.TypeFor[before](), none), Open(reflect.TypeFor[after](), none)
	wrappers := []string{`{"Left":%s}`, `{"Right":%s}`, `{"Named":{"a":{"Next":%s}}}`}
	random := rand.New(rand.NewPCG(3, 4))
	for range 200 {
		text := `{"Note":"kept"}`
		for range random.IntN(7) {
			text = fmt.Sprintf(wrappers[random.IntN(len(wrappers))], text)
		}
		found := next.Extras([]byte(text))
		if len(found) != 1 || !slices.Contains(old.Paths(), found[0].Path) || !slices.Contains(next.Paths(), found[0].Absent[0]) {
			t.Fatalf("%s: got %+v, want one member with paths of the two types", text, found)
		}
	}
}

// If the name from the other release of Go were carried as unknown, its old value would replace the new one.
func TestAMemberIsKnownByItsNameWithEachReleaseOfGo(t *testing.T) {
	f := Of(reflect.StructOf([]reflect.StructField{{Name: "Heat", Type: reflect.TypeFor[int](), Tag: `json:"°C"`}}), none)
	for stored, fresh := range map[string]string{`{"Heat":1,"X":3}`: `{"°C":2}`, `{"°C":1,"X":3}`: `{"Heat":2}`} {
		got := string(f.Carry([]byte(stored), []byte(fresh)))
		if !f.Knows([]byte(fresh)) || strings.Contains(got, ":1") || !strings.HasSuffix(got, `:2,"X":3}`) {
			t.Errorf("%s and then %s: got %s, want the new value and X", stored, fresh, got)
		}
	}
}
