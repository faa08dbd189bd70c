package input

import (
	"net/url"
	"strings"
	"testing"
)

func TestFormBecomesJSON(t *testing.T) {
	const object = `{"type":"object","properties":{"name":{"type":"string"},"n":{"type":"integer"},"on":{"type":"boolean"},"tags":{"type":"array"}}}`
	for _, c := range []struct{ schema, form, want, wantError string }{
		{object, `in.name=a"b&in.n=9007199254740993&in.on=true&in.tags=[1]`, `{"n":9007199254740993,"name":"a\"b","on":true,"tags":[1]}`, ""},
		{object, `in.name=`, `{}`, ""},
		{object, `json={"n":1}`, `{"n":1}`, ""},
		{`{"type":"string"}`, `in.input=5`, `"5"`, ""},
		{`{"type":"boolean"}`, ``, `false`, ""},
		{``, ``, ``, ""},
		{object, `json=1&in.name=a`, "", "clear one"},
		{object, `in.n=1,"on":true`, "", "want a number"},
		{`{"type":"integer"}`, ``, "", "want a number"},
		{``, `json=yes`, "", "not JSON"},
	} {
		values, _ := url.ParseQuery(c.form)
		got, err := New([]byte(c.schema), values).JSON()
		if string(got) != c.want || (err == nil) != (c.wantError == "") || err != nil && !strings.Contains(err.Error(), c.wantError) {
			t.Errorf("%s: got %s and %v, want %s and %q", c.form, got, err, c.want, c.wantError)
		}
	}
}
