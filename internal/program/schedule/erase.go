package schedule

import (
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// This file removes the error of an erased run from its schedule.

// OfRun returns the schedule that would give a run its id. It reports false if no schedule makes such an id.
func OfRun(run msg.Ref) (schedule msg.Ref, ok bool) {
	id := msg.ScheduleOfRun(run.Key)
	if id == "" {
		return msg.Ref{}, false
	}
	return Ref(run.Kind, id), true
}

// Ref returns the entity of a schedule.
func Ref(workflow, id string) msg.Ref {
	return msg.Ref{Kind: program.ScheduleKind, Key: Key(workflow, id)}
}

// Quotes reports whether the state has the error of a run, or may get it.
func (s *State) Quotes(run string) bool {
	return s.hasErrorOf(run) || (s.Running != nil && s.Running.ID == run && !s.Running.Erased)
}

func (s *State) hasErrorOf(run string) bool {
	return strings.HasPrefix(s.LastError, run+": ") && s.LastError != erasedError(run)
}

// Erase returns the request that removes the error of a run from a schedule.
func Erase(schedule msg.Ref, run string) *msg.Request {
	return &msg.Request{Operation: msg.OperationCall, Hidden: true, Target: schedule, Handler: handlerErase, Payload: msg.Payload{Body: []byte(run)}}
}

func (t *turn) erase(run string) {
	if t.hasErrorOf(run) {
		t.LastError = erasedError(run)
	}
	if t.Running != nil && t.Running.ID == run {
		t.Running.Erased = true
	}
}

func erasedError(run string) string { return run + ": " + msg.CodeErased }
