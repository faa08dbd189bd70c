package form

import (
	"encoding/json"
	"reflect"
	"testing"
	"time"
)

func TestExplainNamesFieldAndType(t *testing.T) {
	type line struct{ Count int }
	type order struct {
		Cents int64
		Due   time.Time
		Lines []line
		By    map[string]bool
	}
	const whole = `; the whole is {"By": {string: boolean}, "Cents": integer, "Due": time as in 2026-01-31T12:00:00Z, "Lines": [{"Count": integer}]}`
	for _, c := range []struct {
		into any
		body string
		want string
	}{
		{new(int), `"text"`, "it is a string, want an integer"},
		{new(int), `1.5`, "it is a number 1.5, want an integer"},
		{new(string), `{}`, "it is an object, want a string"},
		{new(order), `[]`, `it is an array, want {"By": {string: boolean}, "Cents": integer, "Due": time as in 2026-01-31T12:00:00Z, "Lines": [{"Count": integer}]}`},
		{new(order), `{"Cents":"5"}`, `field "Cents" is a string, want an integer` + whole},
		{new(order), `{"Lines":[{"Count":true}]}`, `field "Lines.Count" is a boolean, want an integer` + whole},
		{new(order), `{"Due":5}`, `field "Due": Time.UnmarshalJSON: input is not a JSON string`},
		{new(int), `{`, "unexpected end of JSON input"},
	} {
		err := json.Unmarshal([]byte(c.body), c.into)
		if err == nil {
			t.Errorf("%s fits %T", c.body, c.into)
			continue
		}
		if got := Explain(err, []byte(c.body), reflect.TypeOf(c.into).Elem(), nothing); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", c.body, got, c.want)
		}
	}
}

func TestTheNearestNameIsFound(t *testing.T) {
	known := []string{"Cents", "Currency", "ID", "Note"}
	for name, want := range map[string]string{
		"Cetns": "Cents", "cents": "Cents", "Curency": "Currency", "id": "ID", "Notes": "Note", "Customer": "", "Xyz": "",
	} {
		if got := Nearest(name, known); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
