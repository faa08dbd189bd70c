package engine

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestKeptAttemptIsNeededUntilItsOutcomeIsStored(t *testing.T) {
	for _, mail := range []action{{Do: "activity", Name: "mail"}, queuedMail(msg.Task{})} {
		r := newQueueRig(t, false)
		r.submitFlow("w", mail)
		run := r.tasks[0].run
		isNeeded := func() bool {
			r.restart(nil)
			asker := new(caller)
			question := &msg.TaskOutcome{Target: run.Target, Name: run.Task.Name(), Attempt: run.Task.Attempt, Waiter: asker}
			r.step(r.place(run.Target), msg.Command{Kind: msg.CommandHeartbeat, Task: question})
			return asker.reply(t).Found
		}
		if !isNeeded() {
			t.Error("an attempt without an outcome is not needed")
		}
		sent := msg.TaskOutcome{Output: body("sent")}
		if run.Ticket != nil {
			r.used(r.takeAttempt(), returned, &sent)
		} else {
			r.performed("mail", sent)
		}
		if isNeeded() {
			t.Error("an attempt with a stored outcome is needed")
		}
	}
}
