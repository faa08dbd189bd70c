package engine

import (
	"fmt"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/channel"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// burstRig has more cancellations to send than one partition lets be in flight.
type burstRig struct {
	*rig
	children []string
}

const burstChannels = 3

// newBurstRig returns a rig in which the run "parent" will cancel a window of waiting runs on each of a few channels, and then send to a thing behind each.
func newBurstRig(t *testing.T) *burstRig {
	r := &burstRig{rig: newRig(t, 16, Limits{}, thing("add"), flow).withoutRows()}
	r.program["add"], r.program[msg.HandlerRun], r.unverified = add, interpret, true

	actions := []action{{Do: "await"}}
	for n := 1; n <= burstChannels; n++ {
		to := (r.place(flowRef("parent")) + msg.Partition(n)) % 16
		for id := 0; len(r.children) < n*(channel.Window-1); id++ {
			if child := fmt.Sprint(id); r.place(flowRef(child)) == to {
				r.children = append(r.children, child)
				r.submitFlow(child, action{Do: "await"}, action{Do: "await"})
				actions = append(actions, action{Do: "cancel", Name: child})
			}
		}
		actions = append(actions, action{Do: "send", Name: r.keysOn(to, 1)[0]})
	}
	r.submitFlow("parent", actions...)
	return r
}

// cancelAll lets the parent go on, and returns the number of things that it has reached well before any message has aged.
func (r *burstRig) cancelAll() (reached int) {
	want(r.t, r.signal("parent", "go"), "")
	r.advance(r.config.Limits.WithDefaults().AcceptAfter / 2)
	for _, turn := range r.turns {
		if turn.Message.Handler == "add" {
			reached++
		}
	}
	return reached
}

func (r *burstRig) holdChildren() {
	for _, child := range r.children {
		r.holding[child] = true
	}
}

func TestCancellationsThatHaveToWaitHoldUpNoOtherMessage(t *testing.T) {
	failing := func(r *burstRig, o msg.Outcome) {
		r.program[msg.HandlerRun] = func(turn *msg.Turn) *msg.Outcome {
			if turn.Message.Target.Key == "parent" {
				return interpret(turn)
			}
			return new(o)
		}
	}
	signalAll := func(r *burstRig) {
		for _, child := range r.children {
			want(r.t, r.signal(child, "first"), "")
		}
	}

	for state, prepare := range map[string]func(*burstRig){
		"paused": func(r *burstRig) {
			for _, child := range r.children {
				want(r.t, r.operate(msg.OperationPause, child), "")
			}
		},
		"held": func(r *burstRig) {
			for _, p := range r.partitions {
				p.config.Holds = func(string) bool { return p.config.Partition != r.place(flowRef("parent")) }
			}
		},
		"parked":                     func(r *burstRig) { failing(r, msg.Outcome{Fault: "changed", Park: true}); signalAll(r) },
		"parked by the cancellation": func(r *burstRig) { failing(r, msg.Outcome{Fault: "changed", Park: true}) },
		"awaiting a retry":           func(r *burstRig) { failing(r, msg.Outcome{Fault: "down", Passing: true}) },
		"in a long turn":             func(r *burstRig) { r.keepInTurns() },
	} {
		t.Run(state, func(t *testing.T) {
			r := newBurstRig(t)
			prepare(r)
			if got := r.cancelAll(); got != burstChannels {
				t.Errorf("got %d things that were reached, want %d", got, burstChannels)
			}
		})
	}
}

// keepInTurns begins a turn of each child that never ends.
func (r *burstRig) keepInTurns() {
	for _, child := range r.children {
		r.holding[child] = true
		want(r.t, r.signal(child, "first"), "")
		r.runs = nil // the rig would examine all held turns after each step
	}
}

func TestCancellationsThatBeginTurnsArePaced(t *testing.T) {
	r := newBurstRig(t)
	r.holdChildren()
	r.cancelAll()
	if got := len(r.runs); got >= len(r.children) {
		t.Errorf("got %d turns for %d children, want fewer", got, len(r.children))
	}
}

func TestAcceptedCancellationStaysBehindTheStartOfItsRunAfterACrash(t *testing.T) {
	r := newFlowRig(t, Limits{})
	r.holding["child"] = true
	r.submitFlow("parent", action{Do: "child", Name: "child", Start: true, Sub: []action{{Do: "await"}}}, action{Do: "await"},
		action{Do: "cancel", Name: "child"}, action{Do: "gather"})
	want(t, r.signal("parent", "go"), "")
	if waiting := slices.Collect(r.partitions[r.place(flowRef("child"))].agingMessages()); len(waiting) > 0 {
		t.Errorf("got the messages %v that are not accepted, want none", waiting)
	}

	delete(r.holding, "child")
	r.restart(nil)
	if w := r.describe("child"); w.Status != msg.WorkflowCancelled {
		t.Errorf("got %s, want cancelled", w.Status)
	}
	r.sameAfterReplay()
}
