package engine

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: the history never tells an operator that an activity has not begun when it may have had its effect.
func TestStoppedActivityThatACrashHasInterruptedSaysThatItMayHaveRun(t *testing.T) {
	r, _ := newAwaitingRig(t)
	var got *msg.Error
	program := r.program[msg.HandlerRun]
	r.program[msg.HandlerRun] = func(turn *msg.Turn) *msg.Outcome {
		for _, d := range turn.Deliveries {
			if d.Kind == msg.DeliveryOutcome {
				got = d.Err
			}
		}
		return program(turn)
	}

	r.restart(nil)
	for range (msg.StopFinishTime + msg.StoppedAttemptTime) / time.Second {
		r.advance(time.Second)
	}

	if got == nil || got.Impact != msg.ImpactPossible || !strings.Contains(got.Message, "may have run") {
		t.Errorf("got %+v, want an error that says that an attempt may have run", got)
	}
}
