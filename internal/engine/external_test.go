package engine

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestMemoryOfAnInputIsFreeOnlyIfAReturnedTurnHasConsumedIt(t *testing.T) {
	for _, c := range []struct {
		name string
		end  func(*msg.Turn) msg.Command
		free bool
	}{
		{"returned", func(t *msg.Turn) msg.Command { return t.Returned(&msg.Outcome{Run: t.Run}) }, true},
		{"ended", func(t *msg.Turn) msg.Command { return t.Ended(&msg.Outcome{Run: t.Run}) }, false},
		{"deferred", func(t *msg.Turn) msg.Command { return t.Returned(&msg.Outcome{Run: t.Run, Defer: true}) }, false},
		{"abandoned", (*msg.Turn).GivenUp, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newRig(t, 1, Limits{}, thing("add"))
			r.holding["add"] = true
			r.request(msg.Request{Target: ref("a"), Handler: "add"})
			first := r.turns[0]
			r.runs = nil
			r.step(0, c.end(first))
			if free := first.Message == nil; free != c.free {
				t.Errorf("the turn is free: %v, want %v", free, c.free)
			}
			r.request(msg.Request{Target: ref("b"), Handler: "add"})
			if got, want := r.turns[1] == first, c.free && !invariant.Enabled; got != want {
				t.Errorf("the next turn has the same memory: %v, want %v", got, want)
			}
		})
	}
}

func TestReturnedTurnFreesADeliveredInputAndNotItsMessage(t *testing.T) {
	r := newRig(t, 1, Limits{}, thing("pass", "add"))
	r.program["pass"], r.holding["add"] = tailTo("b", "add"), true
	r.request(msg.Request{Target: ref("a"), Handler: "pass"})
	turn := r.turns[1]
	m := turn.Message
	r.runs = nil
	r.step(0, turn.Returned(&msg.Outcome{Run: turn.Run}))
	if turn.Message != nil || m.Target != ref("b") {
		t.Errorf("got a turn with %v and a message to %s, want an empty turn and b", turn.Message, m.Target)
	}
}

// A node repeats a request with the same invocation. The repeat must not refer to the flight
// after its input is free.
func TestTailCallDetachesARepeatWithTheSameInvocation(t *testing.T) {
	r := newRig(t, 1, Limits{}, thing("pass", "add"))
	r.program["pass"] = tailTo("b", "add")
	r.holding["pass"], r.holding["add"] = true, true
	request := msg.Request{Target: ref("a"), Handler: "pass", Identity: session(1, 1), Invocation: msg.NewInvocationID(0, 1, 1)}
	for range 2 {
		r.step(0, msg.Command{Kind: msg.CommandRequest, Request: &request, Waiter: &caller{}})
	}
	r.finishHeld("pass")
	if _, _, attached := r.partitions[0].answers.Callers(); attached != 0 {
		t.Errorf("%d repeats refer to a flight that has ended, want none", attached)
	}
}
