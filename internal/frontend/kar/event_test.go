package kar

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

func TestActorGetsTheDataOfAnEventWithItsMeaning(t *testing.T) {
	for _, c := range []struct{ subscription, contentType, body, want string }{
		{"", "", `2`, `[{"data":2,"id":"1"}]`},
		{"application/json", "", `2`, `[2]`},
		{"text/plain", "text/plain; charset=iso-8859-1", "\xfc", `["ü"]`},
		{"text/plain", "image/png", "\xff", `["/w=="]`},
	} {
		e := topic.Event{ContentType: c.contentType, Body: []byte(c.body), Attributes: []msg.Header{{Name: "id", Value: "1"}}}
		if got := eventArguments(c.subscription, &e); string(got) != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
