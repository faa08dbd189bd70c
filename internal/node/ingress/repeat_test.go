package ingress_test

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
)

func TestRefusedInputReachesItsPartitionOnlyWhereAValidRepeatWould(t *testing.T) {
	d := description()
	d.Refuse = func(*msg.Request) *msg.Error { return msg.Invalid("want a number") }

	for name, c := range map[string]struct {
		operation msg.Operation
		full      error
		want      string
	}{
		"a submission": {msg.OperationSubmit, nil, ""},
		"no room":      {msg.OperationSubmit, errFull, msg.CodeResourceExhausted},
		"a peek":       {msg.OperationPeek, nil, msg.CodeInvalidArgument},
	} {
		p := now(msg.Reply{})
		p.full = c.full
		i := ingress.New(ingress.Config{Description: d, Partitions: partitionCount, Command: p.command, Room: p.room})
		i.Open()

		r := deposit()
		r.Operation = c.operation
		r.Identity.IdempotencyKey = "k"
		var got string
		if err := i.Do(t.Context(), r).Err; err != nil {
			got = err.Code
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
