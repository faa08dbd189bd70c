package ingress_test

import (
	"testing"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
)

// After an error a partition may still hold the request, and a handler the turn.
func TestMemoryOfARequestIsFreeOnlyAfterASuccess(t *testing.T) {
	for _, err := range []*msg.Error{nil, msg.Invalid("refused")} {
		var held msg.Command
		p := &partitions{answer: func(_ msg.Partition, c msg.Command) (msg.Reply, bool) {
			held, c.Turn.Waiter = c, c.Waiter
			return msg.Reply{Err: err}, true
		}}
		_, _ = ingress.NewConn(openIngress(p)).Invoke(t.Context(), client.Request{Kind: "account", Key: "alice", Handler: "balance"})
		if kept := err != nil; (held.Request.Target == alice) != kept || (held.Turn.Waiter != nil) != kept {
			t.Errorf("error %v: got %+v and %+v, want them kept: %v", err, held.Request, held.Turn, kept)
		}
	}
}
