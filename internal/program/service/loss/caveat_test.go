package loss_test

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/program/service/form"
	"github.com/holdfast-io/holdfast/internal/program/service/loss"
)

func TestAdviceSaysWhenPlainJSONLosesAWholeValue(t *testing.T) {
	type amount struct{ cents int }
	type token struct {
		Text  string
		cache int
	}
	type bill struct {
		Token token
		Total amount
	}
	type line struct {
		amount
		Name string
	}

	for name, c := range map[string]struct {
		pointer any
		emptied string
	}{
		"the value itself":      {&amount{1050}, "loss_test.amount"},
		"in a map of lists":     {&map[string][]*amount{"a": {{1050}}}, "loss_test.amount"},
		"in an interface":       {&[]any{amount{1050}}, "loss_test.amount"},
		"embedded":              {&line{amount{1050}, "tea"}, "loss_test.amount"},
		"after a harmless loss": {&bill{token{"a", 1}, amount{1050}}, "loss_test.amount"},
		"a time zone":           {&struct{ Zone *time.Location }{time.FixedZone("JST", 9*3600)}, "time.Location"},
		"only a cache":          {&bill{Token: token{"a", 1}}, ""},
	} {
		want := form.PlainAdvice
		if c.emptied != "" {
			want += ", but that codec stores " + c.emptied + " as {}, so its whole value would be lost"
		}
		text, err := json.Marshal(c.pointer)
		if err != nil {
			t.Fatal(err)
		}

		for _, policy := range []loss.Policy{{Declared: true}, {Declared: true, Reply: true}} {
			err := loss.Of(reflect.TypeOf(c.pointer).Elem()).Judge(c.pointer, text, policy)
			if err == nil || !strings.HasSuffix(err.Error(), want) {
				t.Fatalf("%s: got %v, want the ending %q", name, err, want)
			}
			if recorded := loss.Recorded(err).Error(); strings.Contains(recorded, "that codec") {
				t.Errorf("%s: a workflow gets %q, want no advice", name, recorded)
			}
		}
	}
}
