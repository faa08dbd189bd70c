package console

import (
	"encoding/json"
	"net/url"
	"strings"
)

// This file begins the field for the new input of a restart with the old input.

const (
	// oldInputField has the text with which the field began.
	oldInputField = "old_json"
	// oldInputBytesMax limits that text. The field of a larger input begins empty.
	oldInputBytesMax = 64 << 10
)

// offerOldInput puts the input of a plan's only run into the form of its question. After an error the field begins empty.
func (v *visit) offerOldInput(action *plan) {
	name, id, _ := strings.Cut(action.Subjects[0], "/")
	whole := *v.api
	whole.asJSON = true // an outline of the input must not become the new one

	var run struct{ Input json.RawMessage }
	if whole.get(set(v1("workflows", name, id, "steps"), "limit", 1), &run) != nil || len(run.Input) > oldInputBytesMax {
		run.Input = nil
	}
	v.r.Form.Del("json")
	v.r.Form.Set(oldInputField, string(run.Input))
}

// dropOldInput removes an input that the user has not changed, so that the run keeps its stored bytes.
func dropOldInput(form url.Values) {
	if form.Has(oldInputField) && form.Get("json") == form.Get(oldInputField) {
		form.Del("json")
	}
}
