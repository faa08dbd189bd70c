package service

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service/loss"
)

// This file starts runs of workflows by schedules. Each schedule is an entity of a
// kind that no app can declare. Its state has the rule by which its reminder was set;
// the input of the run is in the code. Each schedule of the code has a turn at every
// start, and sets its reminder anew if the rule has changed. A schedule that is gone
// from the code deletes its entity when the reminder fires.

// Handlers of a schedule, and its reminder.
const (
	scheduleKeep = "keep" // called at every start
	scheduleTick = "tick" // by the reminder
	scheduleNext = "next" // the reminder
)

// RunSchedule starts runs of a workflow.
type RunSchedule struct {
	ID, At string
	When   *Schedule // nil: Validate reports it
	Input  msg.Payload
	Err    error // of encoding the input; a *loss.Error is a warning, and fails each start
}

// runID returns the id of the run that is due at a time.
func (s *RunSchedule) runID(due msg.Time) string {
	return s.ID + "@" + due.Std().Format(time.RFC3339Nano)
}

// scheduleState is the state of a schedule. Its members are also those of answer.Schedule.
type scheduleState struct {
	Rule    string   `json:"schedule"`
	Paused  bool     `json:"paused,omitempty"`
	LastRun string   `json:"last_run,omitempty"`
	Missed  msg.Time `json:"missed,omitempty"` // the only time of a schedule, if it has passed during the pause
}

// first returns when a new schedule is first due.
func (s *RunSchedule) first(now msg.Time) (due msg.Time, repeat msg.Schedule, err error) {
	due, repeat, err = s.When.next(now)
	if err == nil && !s.When.At.IsZero() {
		due = msg.TimeOf(s.When.At) // also if it has passed: it names the run
	}
	return due, repeat, err
}

func (s *RunSchedule) check(workflow string) error {
	switch {
	case s.When == nil:
		return errors.New("it has no time; use After, At, Every or Cron")
	case s.Err != nil && !loss.Is(s.Err):
		return fmt.Errorf("encode the input: %w", s.Err)
	case s.ID == "":
		return errors.New("the id is empty")
	}
	for _, key := range []string{workflow + "/" + s.ID, s.runID(msg.TimeOf(time.Unix(0, 1)))} {
		if err := msg.ValidKey(key); err != nil {
			return err
		}
	}
	_, _, err := s.first(msg.TimeOf(time.Now()))
	return err
}

// boundSchedule is a schedule of a workflow that the app serves.
type boundSchedule struct {
	*RunSchedule
	workflow string
}

func (s *boundSchedule) key() string { return s.workflow + "/" + s.ID }

// addSchedules adds the schedules of a workflow to the program.
func (p *Program) addSchedules(workflow string, list []*RunSchedule) {
	if p.schedules == nil { // the first workflow: older code may have had schedules that have to end
		p.schedules = map[string]*boundSchedule{}
		p.description.Kinds = append(p.description.Kinds, msg.Kind{Name: program.ScheduleKind, Handlers: []msg.Handler{
			{Name: scheduleKeep, Mode: msg.ModeUpdate}, {Name: scheduleTick, Mode: msg.ModeUpdate}, {Name: program.ScheduleRun, Mode: msg.ModeUpdate},
			{Name: program.SchedulePause, Mode: msg.ModeUpdate}, {Name: program.ScheduleResume, Mode: msg.ModeUpdate}}})
	}
	for _, s := range list {
		bound := &boundSchedule{s, workflow}
		p.schedules[bound.key()] = bound
		p.description.Startup = append(p.description.Startup, msg.Request{Operation: msg.OperationCall,
			Target: msg.Ref{Kind: program.ScheduleKind, Key: bound.key()}, Handler: scheduleKeep})
	}
}

// scheduleTurn runs a turn of a schedule.
func (p *Program) scheduleTurn(t *msg.Turn) *msg.Outcome {
	o := &msg.Outcome{Run: t.Run, Exempt: t.Message.Handler != program.ScheduleRun} // the start of a server waits for scheduleKeep
	s := p.schedules[t.Message.Target.Key]
	if s == nil {
		o.Delete = true
		return o
	}
	var state scheduleState
	_ = json.Unmarshal(t.State.Root.Body, &state) // it is empty before the first turn
	before := state
	if state.Rule != s.When.text() {
		state.Rule, state.Missed = s.When.text(), 0
		s.replaceReminder(t.Now, o)
	} else if t.Message.Handler == scheduleTick {
		s.tick(t, &state, o)
	}
	switch t.Message.Handler {
	case program.ScheduleRun:
		if s.Err != nil {
			return &msg.Outcome{Run: t.Run, Err: msg.Invalid("schedule %s of workflow %s: encode the input: %v", s.ID, s.workflow, s.Err)}
		}
		s.startRun(t.Now, &state, o)
	case program.SchedulePause:
		state.Paused = true
	case program.ScheduleResume:
		if state.Missed != 0 {
			s.startRun(state.Missed, &state, o)
		}
		state.Paused, state.Missed = false, 0
	}
	if state != before {
		o.Root = new(msg.Payload)
		o.Root.Body, _ = json.Marshal(state) // texts and numbers have a JSON form
	}
	return o
}

// replaceReminder sets the reminder by the rule in the code.
func (s *boundSchedule) replaceReminder(now msg.Time, o *msg.Outcome) {
	due, repeat, err := s.first(now)
	if err != nil { // it was right when the app was validated
		o.Fault = fmt.Sprintf("schedule %s of workflow %s: %v", s.ID, s.workflow, err)
		return
	}
	o.Remind = []msg.Reminder{{Name: scheduleNext, Handler: scheduleTick, Due: due, Schedule: repeat}}
}

// tick starts the run that is due. If several times of a repeated schedule have
// passed, only the latest counts; the reminder is set to the next.
func (s *boundSchedule) tick(t *msg.Turn, state *scheduleState, o *msg.Outcome) {
	due := t.Message.NotBefore
	if repeat := s.When.Repeat; repeat != nil {
		due = repeat.Last(t.Now, due)
		o.Remind = []msg.Reminder{{Name: scheduleNext, Handler: scheduleTick, Due: repeat.Next(t.Now, due), Schedule: *repeat}}
	}
	if !state.Paused {
		s.startRun(due, state, o)
	} else if s.When.Repeat == nil {
		state.Missed = due
	}
}

func (s *boundSchedule) startRun(due msg.Time, state *scheduleState, o *msg.Outcome) {
	if s.Err != nil { // the turn keeps its changes, and the message becomes a dead letter
		o.Sends = []msg.Outgoing{{Target: msg.Ref{Kind: program.ScheduleKind, Key: s.key()}, Handler: program.ScheduleRun}}
		return
	}
	state.LastRun = s.runID(due)
	o.Sends = []msg.Outgoing{{Target: msg.Ref{Kind: s.workflow, Key: state.LastRun}, Handler: msg.HandlerRun, Payload: s.Input}}
}
