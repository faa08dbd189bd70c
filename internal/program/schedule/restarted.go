package schedule

import (
	"slices"
	"strconv"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file counts a run that was restarted after its end as a run of its schedule. The run's partition sends the
// notice, and later the reply, on one channel.

// restartedMax bounds State.Restarted. A bulk restart may have more runs, and the schedule then awaits only so many.
const restartedMax = 1000

// noteRestart lets the overlap policy see a restarted run. An operator has asked for it, so no later time cancels it.
func (t *turn) noteRestart(id string) {
	switch {
	case t.Overlap == "":
	case t.Running == nil:
		t.Running = &call{ID: id, Reason: asked}
	case len(t.Restarted) < restartedMax:
		t.Restarted = append(t.Restarted, id)
	}
}

// isReplyOf reports whether the message of the turn is the reply of a run.
func (t *turn) isReplyOf(id string) bool {
	return string(t.message.Payload.Body) == strconv.FormatUint(uint64(msg.ScheduleStep(id)), 10)
}

// noteRestartedEnd processes a reply that is not that of State.Running.
func (t *turn) noteRestartedEnd() {
	if at := slices.IndexFunc(t.Restarted, t.isReplyOf); at >= 0 {
		t.Restarted = slices.Delete(t.Restarted, at, at+1)
	}
}

// takeRestarted returns the call that follows State.Running, or nil.
func (t *turn) takeRestarted() *call {
	if len(t.Restarted) == 0 {
		return nil
	}
	id := t.Restarted[0]
	t.Restarted = t.Restarted[1:]
	return &call{ID: id, Reason: asked}
}
