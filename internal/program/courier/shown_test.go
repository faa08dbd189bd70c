package courier

import (
	"testing"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestTargetIsReadWithoutTheInput(t *testing.T) {
	want := msg.Ref{Kind: "key", Key: `a "kind"`}
	entry := outboxEntry{request: request{Sender: "kind", Operation: client.Start, Kind: want.Kind, Key: want.Key, Input: []byte(`"a long text"`)}}
	body := encode(&entry).Body

	if got := TargetOf(body[:len(body)-30]); got != want {
		t.Errorf("got %v, want %v", got, want)
	}
	for _, other := range []string{"", "{}", "[]", `{"kind":"payer"`, `{"kind":{"key":"ann"}}`} {
		if got := TargetOf([]byte(other)); got != (msg.Ref{}) {
			t.Errorf("%s: got %v, want no target", other, got)
		}
	}
}
