package survey

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func TestSummaryHasTheScalarsOfAState(t *testing.T) {
	for state, want := range map[string]string{
		`{}`: ``, `[1]`: ``, `null`: ``, `{"a":`: ``, `{"a":tru}`: ``, ` 7 `: `value=7 `,
		`{ "a" : 1 , "b":{"c":[1,"]}"]}, "d\"":"x\\", "e":null,"f":true}`: `a=1 d"="x\\" f=true `,
		"{\"\xff\xfe\":1,\"a\":2,\"a\":3}":                                "\ufffd\ufffd=1 a=2 a=3 ",
		`{"a":"` + strings.Repeat(`\u0041`, 1000) + `"}`:                  `a="` + strings.Repeat("A", inputBytesMax) + `…" `,
	} {
		fields, got := scalarsOf([]byte(state)), ""
		for _, f := range fields {
			got += f.Name + "=" + string(f.Value) + " "
		}
		if _, err := answer.Encode(fields); got != want || err != nil {
			t.Errorf("%.80s: got %s and %v, want %s", state, got, err, want)
		}
	}
}
