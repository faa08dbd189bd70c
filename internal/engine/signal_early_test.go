package engine

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestLimitsOnEarlySignalsDoNotRefuseTheirStart(t *testing.T) {
	for name, limits := range map[string]Limits{"queue": {QueueMax: 5}, "submissions": {SubmissionsMax: 5}, "bytes": {SubmissionBytes: 1000}} {
		for _, restarted := range []bool{false, true} {
			t.Run(fmt.Sprint(name, restarted), func(t *testing.T) {
				r := newFlowRig(t, limits)
				var accepted []string
				var awaits []action
				for r.signal("w", fmt.Sprint(len(accepted))).Err == nil {
					accepted, awaits = append(accepted, fmt.Sprint(len(accepted))), append(awaits, action{Do: "await"})
				}
				if restarted {
					r.restart(nil)
				}
				r.submitFlow("w", awaits...)
				r.wantCompleted("w", strings.Join(accepted, " "))
			})
		}
	}
}

func TestLimitOnSignalsOfAPausedRunDoesNotRefuseItsRestart(t *testing.T) {
	r := newFlowRig(t, Limits{QueueMax: 2})
	r.submitFlow("w", action{Do: "await"})
	want(t, r.operate(msg.OperationPause, "w"), "")
	want(t, r.signal("w", "one"), "")
	want(t, r.signal("w", "two"), "")
	want(t, r.signal("w", "three"), msg.CodeResourceExhausted)
	want(t, r.operate(msg.OperationRestart, "w"), "")
	r.wantCompleted("w", "one")
}

// An early signal is cheap if it is compared with none before it: neither the queue nor the inbox is searched for a start.
func TestEarlySignalsAreNotExaminedAgain(t *testing.T) {
	r := newFlowRig(t, Limits{})
	for n := range 20 {
		want(t, r.signal("w", fmt.Sprint(n)), "")
	}
	want(t, r.call(msg.Request{Target: flowRef("w"), Handler: "said"}), msg.CodeNotFound)
	if i := r.instance(flowRef("w")); i.live.passed != 20 || i.owned.starts != 0 {
		t.Errorf("%d signals are known to wait, and %d starts are counted; want 20 and 0", i.live.passed, i.owned.starts)
	}
}
