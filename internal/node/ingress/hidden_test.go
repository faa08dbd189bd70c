package ingress_test

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
	"github.com/holdfast-io/holdfast/internal/program"
)

func TestFullDiskRefusesOnlyNewWorkOfAHiddenKind(t *testing.T) {
	p := now(msg.Reply{})
	p.full = errFull
	kind := msg.Kind{Name: `\topic`, Handlers: []msg.Handler{{Name: "publish", Mode: msg.ModeUpdate}, {Name: "read", Mode: msg.ModeRead},
		{Name: "pause", Mode: msg.ModeUpdate, Steers: true}}}
	i := ingress.New(ingress.Config{Description: program.Description{Kinds: []msg.Kind{kind}}, Partitions: 1, Command: p.command, Room: p.room})
	i.Open()
	for _, r := range []msg.Request{{Handler: "publish"}, {Handler: "read"}, {Handler: "pause"}, {Operation: msg.OperationInspect}, {Operation: msg.OperationReminders}} {
		r.Target, r.Hidden = msg.Ref{Kind: kind.Name, Key: "news"}, true
		if err := i.Do(t.Context(), &r).Err; (err != nil) != (r.Handler == "publish") {
			t.Errorf("operation %d %s: got %v, want a refusal only for publish", r.Operation, r.Handler, err)
		}
	}
}
