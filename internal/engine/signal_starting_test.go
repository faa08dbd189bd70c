package engine

import (
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestFirstTurnAfterACrashHasTheSignalThatHasStartedItsRun(t *testing.T) {
	mailbox := flow
	mailbox.Handlers = []msg.Handler{{Name: msg.HandlerRun, Mode: msg.ModeWorkflow}, {Name: "ping", Mode: msg.ModeSignal, StartsRun: true}}
	r := newRig(t, 4, Limits{}, thing("tell"), mailbox)
	r.program["tell"] = func(*msg.Turn) *msg.Outcome {
		return &msg.Outcome{Sends: []msg.Outgoing{{Target: flowRef("w"), Handler: "ping"}}}
	}
	r.holding[msg.HandlerRun] = true
	home, sender := r.place(flowRef("w")), "a"
	for r.place(ref(sender)) == home {
		sender += "a"
	}
	r.mustCall(sender, "tell")

	// Only the run's partition starts again, so the sender has not repeated its signal yet.
	p := r.rebuild(home)
	r.partitions[home], r.runs = p, nil
	r.out.Reset()
	p.Recover(r.now, 1, nil, &r.out)
	r.dispatch(p)
	r.drain()

	if len(r.runs) != 1 {
		t.Fatalf("got %d turns, want 1", len(r.runs))
	}
	isSignal := func(d msg.Delivery) bool { return d.Kind == msg.DeliverySignal }
	if got := r.runs[0].turn.Deliveries; !slices.ContainsFunc(got, isSignal) {
		t.Errorf("got the deliveries %+v, want the signal among them", got)
	}
}
