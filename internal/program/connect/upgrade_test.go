package connect

import (
	"context"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/members"
)

func TestSignalsHaveNoProblemBeforeTheFirstCheckOrAfterAPassedOne(t *testing.T) {
	p, answer, rule := new(Program), make(chan error), &SourceRule{To: "signal/w/s"}
	p.config.App.Kinds = []msg.Kind{{Name: "w", Handlers: []msg.Handler{{Name: "s", Mode: msg.ModeSignal}}}}
	p.config.Members = new(members.Gate)
	p.config.Members.Swap(func(context.Context, int) error { return <-answer })
	in := &turn{program: p, outcome: new(msg.Outcome), fields: noEntries{}}
	if err := in.checkSending(rule); err == nil || err.Message != "" {
		t.Fatalf("got %v, want a wait without a reason", err)
	}
	close(answer)
	p.config.Members.Close() // it waits for the answer
	in.Refusal = "finish the upgrade"
	if err := in.checkSending(rule); err != nil || in.Refusal != "" {
		t.Errorf("got %v and the refusal %q, want neither", err, in.Refusal)
	}
}

type noEntries struct{ msg.Fields }

func (noEntries) Entry(_, _ string) ([]byte, bool) { return nil, false }
