package suspects

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestInterruptedAttemptReachesItsPoolOnlyToBeReported(t *testing.T) {
	for name, c := range map[string]struct {
		ticket             *msg.Ticket
		recalled, reported bool
	}{
		"plain":         {},
		"recalled":      {recalled: true, reported: true},
		"with a permit": {ticket: new(msg.Ticket), reported: true},
	} {
		waiting := &msg.TaskRun{Target: msg.Ref{Key: "a"}, Ticket: c.ticket}
		suspect := &msg.TaskRun{Target: msg.Ref{Key: "b"}}
		r := NewRouter[int](1, []Suspect{{Input: suspect.Fingerprint(), Deaths: 1}})
		r.Submit(OfTask(0, waiting))
		r.Submit(OfTask(0, suspect))
		got := r.Interrupt(&msg.TaskRun{Target: waiting.Target, Recalled: c.recalled})
		if (got == waiting) != c.reported || (waiting.Recalled || waiting.NeverBegins()) != c.reported {
			t.Errorf("%s: got %+v, want an attempt that cannot begin: %v", name, got, c.reported)
		}
		begun := append(r.Begin(2), r.Begin(msg.Time(time.Minute))...)
		if len(begun) != 1 || begun[0].Value.Task != suspect || !OnTrial(suspect.Trial) {
			t.Errorf("%s: got %+v, want only the suspect, on trial", name, begun)
		}
	}
}
