package gojson

import (
	"encoding/json"
	"errors"
	"net/netip"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"
)

// Goal: both releases of Go give the same results. Method: the expectations are literal. With Go 1.26 the errors
// are those of encoding/json itself, and the gate also runs these tests with the newest Go.

type line struct {
	Count int `json:"count"`
}

type Base struct{ ID int8 }

type wrapped struct{ lines []line }

func (w *wrapped) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, &w.lines) }

type order struct {
	Base
	Lines   []line
	By      map[string]*line
	Ranks   map[int]bool
	Tags    []string
	Due     time.Time
	Blob    []byte
	Host    netip.Addr
	Peer    *netip.Addr
	Total   json.Number
	Extra   map[string]json.RawMessage
	Quoted  int8 `json:",string"`
	Wrapped wrapped
}

func TestMisfitsHaveTheSameWordsWithEachGo(t *testing.T) {
	const cannot = "json: cannot unmarshal "
	for text, want := range map[string]string{
		`[]`:                            cannot + "array into Go value of type gojson.order",
		`{"id":300}`:                    cannot + "number 300 into Go struct field order.Base.ID of type int8",
		`{"Lines":[{},{"COUNT":true}]}`: cannot + "bool into Go struct field line.Lines.count of type int",
		`{"By":{"a.b":{"count":"1"}}}`:  cannot + "string into Go struct field line.By.count of type int",
		`{"Ranks":{"first":true}}`:      cannot + "number first into Go struct field order.Ranks of type int",
		`{"x":1,"Tags":[1],"Lines":2}`:  cannot + "number into Go struct field order.Tags of type string",
		`{"Host":1}`:                    cannot + "number into Go struct field order.Host of type netip.Addr",
		`{"Peer":{}}`:                   cannot + "object into Go struct field order.Peer of type *netip.Addr",
		`{"Extra":1}`:                   cannot + "number into Go struct field order.Extra of type map[string]json.RawMessage",
		`{"Quoted":"300"}`:              cannot + "number 300 into Go struct field order.Quoted of type int8",
		`{"Wrapped":[{"count":[]}]}`:    cannot + "array into Go struct field order.Wrapped.count of type int",
		`{"Quoted":5}`:                  "json: invalid use of ,string struct tag, trying to unmarshal unquoted value into int8",
		`{"Quoted":"x"}`:                `json: invalid use of ,string struct tag, trying to unmarshal "x" into int8`,
		`{"Quoted":""}`:                 `json: invalid use of ,string struct tag, trying to unmarshal "" into int8`,
		`{"ID":"x","Host":"x"}`:         `ParseAddr("x"): unable to parse IP`,
		`{"Due":5}`:                     "Time.UnmarshalJSON: input is not a JSON string",
		`{"Blob":"?"}`:                  "illegal base64 data at input byte 0",
		`{"Total":"x"}`:                 `json: invalid number literal, trying to unmarshal "\"x\"" into Number`,
	} {
		if err := Unmarshal([]byte(text), new(order)); err == nil || err.Error() != want {
			t.Errorf("%s:\n got %v\nwant %s", text, err, want)
		}
	}
}

var errRefused = errors.New("refused")

type refusing struct{}

func (refusing) MarshalJSON() ([]byte, error) { return nil, errRefused }

func TestFailedMarshalersHaveTheSameWordsWithEachGo(t *testing.T) {
	for want, pointer := range map[string]any{
		"gojson.refusing: refused":                                    &[]refusing{{}},
		"*gojson.refusing: refused":                                   &[]*refusing{{}},
		"json.RawMessage: unexpected end of JSON input":               &[]json.RawMessage{[]byte("{")},
		"time.Time: Time.MarshalJSON: year outside of range [0,9999]": &order{Due: time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC)},
	} {
		if _, err := Marshal(pointer); err == nil || err.Error() != "json: error calling MarshalJSON for type "+want {
			t.Errorf("got %v, want the type and reason %s", err, want)
		}
	}
	if _, err := Marshal(&refusing{}); !errors.Is(err, errRefused) {
		t.Errorf("got %v, want the error of the method", err)
	}
}

func TestAFieldIsReadUnderTheNamesOfBothReleases(t *testing.T) {
	for tag, newName := range map[string]string{"°C": "°C", "नाम,omitempty": "नाम", "user's": "user", "'a'": "F", "1'a": "F", "": "F"} {
		f := reflect.StructField{Name: "F", Type: reflect.TypeFor[int](), Tag: reflect.StructTag("json:" + strconv.Quote(tag))}
		whole := reflect.MapOf(reflect.TypeFor[string](), reflect.SliceOf(reflect.StructOf([]reflect.StructField{f})))
		here, _ := Names(f)
		for _, name := range []string{"F", newName} {
			pointer := reflect.New(whole).Interface()
			err := Unmarshal([]byte(`{"F":[{"`+name+`":7,"x":1}],"none":[]}`), pointer)
			got, _ := Marshal(pointer)
			if want := `{"F":[{"` + here + `":7}],"none":[]}`; err != nil || string(got) != want {
				t.Errorf("tag %s, member %s: got %s and %v, want %s", tag, name, got, err, want)
			}
		}
		if got, want := DependsOnRelease(whole), newName != "F"; got != want {
			t.Errorf("tag %s: got two names %v, want %v", tag, got, want)
		}
	}
}

func TestTheTextForTheOtherReleaseDiffersOnlyInNames(t *testing.T) {
	f := reflect.StructField{Name: "F", Type: reflect.TypeFor[map[string]float64](), Tag: `json:"°C"`}
	here, other := Names(f)
	const text = `[ {"x":{"F":1}, "NAME" : {"F":1e999,"°C":1.0}},null,{"NAME":null}]`
	got := ForOtherRelease([]byte(strings.ReplaceAll(text, "NAME", here)), reflect.SliceOf(reflect.StructOf([]reflect.StructField{f})))
	if want := strings.ReplaceAll(text, "NAME", other); string(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestAnEmbeddedStructIsReadOrRefusedButNeverZero(t *testing.T) {
	outer := reflect.StructOf([]reflect.StructField{{Name: "Line", Type: reflect.TypeFor[line](), Tag: `json:",embed"`}})
	var read []any
	for _, text := range []string{`{"Line":{"count":5}}`, `{"count":5}`} {
		pointer := reflect.New(outer)
		if Unmarshal([]byte(text), pointer.Interface()) == nil {
			read = append(read, pointer.Elem().Field(0).Interface())
		}
	}
	if len(read) != 1 || read[0] != (line{5}) {
		t.Errorf("got %v, want the value from one form, and a refusal of the other", read)
	}
}
