package ingress_test

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// After an error a handler may still hold the turn.
func TestMemoryOfAReadIsFreeOnlyAfterASuccess(t *testing.T) {
	for _, err := range []*msg.Error{nil, msg.Invalid("refused")} {
		var held msg.Command
		p := &partitions{answer: func(_ msg.Partition, c msg.Command) (msg.Reply, bool) {
			held, c.Turn.Waiter = c, c.Waiter
			return msg.Reply{Err: err}, true
		}}
		openIngress(p).Do(t.Context(), &msg.Request{Target: alice, Handler: "balance"})
		if kept := err != nil; (held.Turn.Waiter != nil) != kept {
			t.Errorf("error %v: got %+v, want it kept: %v", err, held.Turn, kept)
		}
	}
}
