package translate_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
	"github.com/holdfast-io/holdfast/internal/program"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// partitions replaces the partitions behind an Ingress, for one caller. It records their
// commands and replies as the test has chosen.
type partitions struct {
	answer func(p msg.Partition, c msg.Command) (msg.Reply, bool) // false means no reply now
	told   []msg.Command
}

// now returns partitions that reply at once.
func now(reply msg.Reply) *partitions {
	return &partitions{answer: func(msg.Partition, msg.Command) (msg.Reply, bool) { return reply, true }}
}

// never returns partitions that do not reply.
func never() *partitions {
	return &partitions{answer: func(msg.Partition, msg.Command) (msg.Reply, bool) { return msg.Reply{}, false }}
}

func (p *partitions) command(to msg.Partition, c msg.Command) {
	p.told = append(p.told, c)
	if c.Kind != msg.CommandRequest {
		return
	}
	if reply, ok := p.answer(to, c); ok {
		c.Waiter.Answer(reply)
	}
}

// openIngress returns a real Door for kinds with and without an affinity, and a workflow.
func openIngress(p *partitions) *ingress.Ingress {
	i := ingress.New(ingress.Config{Partitions: 4, Command: p.command, Room: func() error { return nil }, Description: program.Description{Kinds: []msg.Kind{
		{Name: "account", Handlers: []msg.Handler{{Name: "deposit", Mode: msg.ModeUpdate}}},
		{Name: "cart", Affinity: "customer", Handlers: []msg.Handler{{Name: "add", Mode: msg.ModeUpdate}}},
		{Name: "transfer", Form: msg.FormWorkflow, Handlers: []msg.Handler{{Name: msg.HandlerRun, Mode: msg.ModeWorkflow}}},
	}}})
	i.Open()
	return i
}
