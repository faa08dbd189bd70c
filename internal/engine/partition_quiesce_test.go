package engine

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a hold refuses a call only if this process holds the run for which it waits, and the call has no effect then.
func TestQuiescenceRefusesOnlyCallsBehindARunThatItHolds(t *testing.T) {
	for name, c := range map[string]struct {
		command            msg.CommandKind
		elsewhere, refused bool
	}{
		"stop":                   {msg.CommandHold, false, true},
		"holder on another node": {msg.CommandHold, true, false},
		"move":                   {msg.CommandSettle, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			r := newLockRig(t, Limits{})
			r.startFlow("w", locks("x"), under("call", "x"), action{Do: "await"})
			update := r.request(msg.Request{Target: ref("x"), Handler: "add"})
			for n, p := range r.partitions {
				p.config.Holds = func(kind string) bool { return c.command == msg.CommandHold && kind == flow.Name }
				p.config.IsElsewhere = func(msg.Partition) bool { return c.elsewhere }
				r.step(msg.Partition(n), msg.Command{Kind: c.command, Waiter: new(caller)})
			}
			want(t, r.signal("w", "on"), "")
			r.wantHolders("thing/x by w, 0 wait; ")
			if c.refused {
				want(t, update.reply(t), msg.CodeUnavailable)
			} else if !update.isWaiting() {
				t.Fatalf("got %+v, want no reply", update.replies)
			}
			r.restart(nil)
			r.wantHolders("")
			r.wantRoot("x", "1")
		})
	}
}
