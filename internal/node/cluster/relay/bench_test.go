package relay

import (
	"encoding/binary"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// silent is a waiter that ignores its reply.
type silent struct{ replies int }

func (s *silent) Answer(msg.Reply) { s.replies++ }

// BenchmarkRequest measures the costs of the relay for a request: to a group that replies at
// once and is called directly, and to the same group through the relay. An update also gets an
// identity.
func BenchmarkRequest(b *testing.B) {
	answer := func(_ msg.Partition, c msg.Command) { c.Waiter.Answer(msg.Reply{Found: true}) }
	local := newBench(b)
	local.Open(1, 1, answer)
	for _, c := range []struct {
		name      string
		command   func(msg.Partition, msg.Command)
		operation msg.Operation
	}{
		{"direct", answer, msg.OperationPeek},
		{"local/read", local.Command, msg.OperationPeek},
		{"local/update", local.Command, msg.OperationCall},
	} {
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			b.RunParallel(func(pb *testing.PB) {
				w, r, n := &silent{}, &msg.Request{}, uint64(0)
				for pb.Next() {
					n++
					*r = msg.Request{Operation: c.operation}
					binary.BigEndian.PutUint64(r.Invocation[8:], n)
					c.command(1, msg.Command{Kind: msg.CommandRequest, Request: r, Waiter: w})
				}
				if w.replies != int(n) {
					b.Errorf("got %d replies to %d requests", w.replies, n)
				}
			})
		})
	}
}
