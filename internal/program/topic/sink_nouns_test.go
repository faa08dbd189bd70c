package topic

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

// The golden file also has a mark, because brokers keep marks across upgrades.
func TestNounsOfSinksKeepTheirEncoding(t *testing.T) {
	o := Output{To: "b/t", ExactlyOnce: true, Raw: true, Newest: true}
	k := Sink{Output: o, Incarnation: "i", Since: 2, Paused: true, Reason: "r", Writing: true}
	w := &write{Sink: "s", Output: o, Incarnation: "i", Ticket: "t", First: 3, Events: []encodedEvent{[]byte("a"), []byte("b")}}
	var got strings.Builder
	for _, n := range []codec.Noun{
		&Subscription{Sink: &k}, &Ack{Incarnation: "i", Next: 2, Diverged: true}, w, &SinkStatus{Sink: k, Next: 2, Lag: 3, Problem: "p"},
		&SinkRequest{Name: "n", Output: o, Notice: &Notice{Target: msg.Ref{Kind: "k", Key: "y"}, Handler: "h", Body: []byte("b")}, Oldest: true, To: &Place{Number: 4}},
	} {
		fmt.Fprintf(&got, "%T %x\n", n, codec.Append(nil, n))
	}
	fmt.Fprintln(&got, "mark", w.mark(2))
	if want, err := os.ReadFile("testdata/sinks.golden"); got.String() != string(want) {
		t.Errorf("got\n%swant (error %v)\n%s", &got, err, want)
	}
}
