package engine

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestAttemptIsNeededByTheFirstTimerOfItsRun(t *testing.T) {
	r := newRig(t, 1, Limits{}, flow)
	first := r.now.Add(time.Minute)
	r.program[msg.HandlerRun] = func(*msg.Turn) *msg.Outcome {
		return &msg.Outcome{
			Remind: []msg.Reminder{{Name: "1", Due: first.Add(time.Hour)}, {Name: "2", Due: first}},
			Tasks:  []msg.Task{{Step: 3, Activity: "quote", ScopeTimer: 1}},
		}
	}
	r.startFlow("w")
	if len(r.tasks) != 1 || r.tasks[0].run.NeededBy != first {
		t.Fatalf("got the attempts %+v, want one that is needed by %v", r.tasks, first)
	}
}
