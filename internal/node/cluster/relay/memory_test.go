package relay

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestGroupGetsNoMemoryOfTheCaller(t *testing.T) {
	var got msg.Command
	b := newBench(t)
	b.Open(1, 1, func(_ msg.Partition, c msg.Command) { got = c })
	sent := msg.Command{Kind: msg.CommandRequest, Request: &msg.Request{Operation: msg.OperationPeek}, Waiter: &silent{}, Turn: msg.NewRead()}
	b.Command(1, sent)
	if got.Request == sent.Request || got.Turn == sent.Turn || got.Turn == nil {
		t.Errorf("got %+v for %+v, want another request and another turn", got, sent)
	}
}
