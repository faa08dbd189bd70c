package gateway

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/excerpt"
)

func TestErrorsOfJSONAreShort(t *testing.T) {
	r, huge := newRig(t), strings.Repeat("9", 20_000)
	for _, line := range []string{`GET /X`, `X /`, `GET /items/a?X=1`, `GET /items/a?counts=X`, `POST /items/a {"X":1}`, `POST /items/a {"counts":[X]}`} {
		if got, _ := r.ask(t, strings.ReplaceAll(line, "X", huge)); got[0] != '4' || len(got) > excerpt.BytesMax {
			t.Errorf("%s: got %d bytes: %.200s", line, len(got), got)
		}
	}
}

func TestJSONMayHaveAByteOrderMark(t *testing.T) {
	r := newRig(t)
	for body, want := range map[string]string{"\ufeff{}": "200 ", "\xff\xfe{\x00}\x00": "400 the body is in UTF-16"} {
		if got, _ := r.ask(t, "POST /shop.Shop/One "+body); !strings.HasPrefix(got, want) {
			t.Errorf("%q: got %s, want %s", body, got, want)
		}
	}
}
