package ingress_test

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestInvocationIsFoundInAnotherPartitionThanItsIDNames(t *testing.T) {
	unknown := msg.Reply{Err: msg.NotFound("unknown")}
	failed := msg.Reply{Status: msg.StatusFailed, Err: msg.NotFound("the error of the handler")}
	for _, c := range []struct {
		name      string
		operation msg.Operation
		named     msg.Partition
		reply     msg.Reply // of partition 2
		requests  int
	}{
		{"a result at its place", msg.OperationResult, 2, failed, 1},
		{"a result elsewhere", msg.OperationResult, 1, failed, 1 + partitionCount},
		{"a dead letter elsewhere", msg.OperationRedeliver, 3, msg.Reply{Found: true}, 1 + partitionCount},
		{"a partition that is gone", msg.OperationDiscard, 61, msg.Reply{Found: true}, 1 + partitionCount},
		{"an unknown invocation", msg.OperationResult, 61, unknown, 1 + partitionCount},
	} {
		p := &partitions{answer: func(to msg.Partition, _ msg.Command) (msg.Reply, bool) {
			if to == 2 {
				return c.reply, true
			}
			return unknown, true
		}}
		got := openIngress(p).Do(t.Context(), &msg.Request{Operation: c.operation, Invocation: msg.NewInvocationID(c.named, 1, 1)})
		if got.Err != c.reply.Err || got.Found != c.reply.Found || len(p.commands()) != c.requests {
			t.Errorf("%s: got %v after %d requests, want %v after %d", c.name, got.Err, len(p.commands()), c.reply.Err, c.requests)
		}
	}
}
