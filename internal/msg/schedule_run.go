package msg

import (
	"encoding/binary"
	"strings"
	"time"
)

// This file ties a run to the schedule that has given it its id.

// ScheduleKind is the hidden kind of schedules. A key is the workflow, a slash and the schedule's id.
const ScheduleKind = `\schedule`

// HandlerRestarted tells a schedule that an ended run, whose id is the payload, is open again, and will reply once more.
// It needs RulesDefaults.
const HandlerRestarted = "restarted"

// ScheduleOf returns the schedule that would give a run its id, and reports whether the id has such a form.
func ScheduleOf(run Ref) (schedule Ref, ok bool) {
	at := strings.LastIndexByte(run.Key, '@')
	if _, err := time.Parse(time.RFC3339Nano, run.Key[at+1:]); at <= 0 || err != nil {
		return Ref{}, false
	}
	return Ref{Namespace: run.Namespace, Kind: ScheduleKind, Key: run.Kind + "/" + run.Key[:at]}, true
}

// ScheduleStep returns a number from 1 to 2⁶² for the id of a run. It is stored as the step of the schedule's call.
func ScheduleStep(runID string) StepNumber {
	f := FingerprintOf(runID)
	return StepNumber(binary.BigEndian.Uint64(f[:])>>2 + 1)
}

// ScheduledRunID returns the id of the run of a schedule that is due at a time.
func ScheduledRunID(schedule string, due Time) string {
	return schedule + "@" + due.Std().Format(time.RFC3339Nano)
}

// ScheduleOfRun returns the id of the schedule that would give a run its id, or "". The result may contain "@".
func ScheduleOfRun(id string) string {
	at := strings.LastIndexByte(id, '@')
	due, err := time.Parse(time.RFC3339Nano, id[at+1:])
	if at <= 0 || err != nil || ScheduledRunID(id[:at], TimeOf(due)) != id {
		return ""
	}
	return id[:at]
}

// Invoked is the handler of a service that a schedule starts.
type Invoked struct {
	Service, Scope, Handler string
	Key                     string // empty if the handler takes none, or the schedule makes one for each time
}

// IsZero reports whether it names no handler.
func (to Invoked) IsZero() bool { return to.Service == "" }

// SetSchedule restricts a survey to the runs of a schedule. For that of a service, set Invoked first.
func (s *Survey) SetSchedule(id string) {
	s.Schedule = id
	if s.Invoked.IsZero() && strings.HasPrefix(id+"@", s.Prefix) {
		s.Prefix = id + "@"
	}
}

// SelectsID reports whether the id of a run passes the filter Schedule. The id of an invocation is a hash, and always passes.
func (s *Survey) SelectsID(id string) bool {
	return s.Schedule == "" || !s.Invoked.IsZero() || ScheduleOfRun(id) == s.Schedule
}
