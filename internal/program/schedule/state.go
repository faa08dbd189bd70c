package schedule

import (
	"bytes"
	"cmp"
	"encoding/json"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/zone"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// State is the root of a schedule, in JSON.
type State struct {
	Stored  bool     `json:"stored,omitempty"` // it comes first, for IsStored
	Rule    string   `json:"schedule"`         // by which the reminder was set; empty before the first turn
	Paused  bool     `json:"paused,omitempty"`
	LastRun string   `json:"last_run,omitempty"`
	Missed  msg.Time `json:"missed,omitempty"` // the only time of a schedule, if it has passed during the pause

	Policy
	// Due is the next time, without jitter. It is 0 if there is none. For a schedule of the code it may
	// be 0 although there is one: that is the time of the reminder then.
	Due       msg.Time `json:"due,omitempty"`
	Held      bool     `json:"held,omitempty"` // the code could not start a run that was due
	Hold      *refusal `json:"hold,omitempty"` // while Held
	Running   *call    `json:"running,omitempty"`
	Restarted []string `json:"restarted,omitempty"` // the ids of further open runs, which were restarted beside Running
	Refused   *refusal `json:"refused,omitempty"`
	Waiting   []span   `json:"waiting,omitempty"`
	Skipped   int64    `json:"skipped,omitempty"`
	LastError string   `json:"last_error,omitempty"`

	// The input of a stored schedule.
	Input     json.RawMessage `json:"input,omitempty"`
	InputData *answer.Data    `json:"input_data,omitempty"`
}

// call is a run whose end the schedule awaits.
type call struct {
	ID       string `json:"id"`
	Reason   reason `json:"reason,omitempty"`
	Overlaps uint   `json:"overlaps,omitempty"` // times that were due to cancel it
	Erased   bool   `json:"erased,omitempty"`   // its reply, which may be on its way, must leave no text

	Invocation string `json:"invocation,omitempty"` // its id, if the run is one; ID is then its idempotency key
	Queued     bool   `json:"queued,omitempty"`     // the invocation was started through its object
}

// shownID returns the id under which operators find the run.
func (c *call) shownID() string { return cmp.Or(c.Invocation, c.ID) }

// refusal says that a full queue has refused the last start that has a reply, or that the code could not start a run.
type refusal struct {
	Since msg.Time `json:"since"` // the first of the refusals in a row
	Retry msg.Time `json:"retry"` // the next try
}

// IsStored reports whether a root is that of a stored schedule, without decoding it.
func IsStored(root []byte) bool { return bytes.HasPrefix(root, []byte(`{"stored":true`)) }

// DecodeState returns the state in a root, which may be empty.
func DecodeState(root []byte) (s State, err error) {
	if len(root) > 0 {
		err = json.Unmarshal(root, &s)
	}
	return s, err
}

// Payload returns the input of a stored schedule.
func (s *State) Payload() msg.Payload { return joinInput(s.Input, s.InputData) }

// SetInput replaces the input of a stored schedule.
func (s *State) SetInput(input msg.Payload) { s.Input, s.InputData = splitInput(input) }

// NoteReminders sets Due by the reminders of the schedule, for a reader of a state without it.
func (s *State) NoteReminders(list []msg.Reminder) {
	for n := range list {
		if list[n].Name == reminderNext {
			s.Due = list[n].Due
		}
	}
}

// Phase returns Backfill.Phase.
func (s *State) Phase() msg.Time {
	if every := repeatOf(s.Rule).Every; every > 0 {
		return s.Due % msg.Time(every)
	}
	return 0
}

// isPlanned reports whether the state keeps the next time and counts the skipped ones.
func (s *State) isPlanned() bool { return s.Stored || s.Policy != Policy{} }

// hasLostTimes reports whether release 0.3.0 has found no next time for a stored schedule, after a rollback.
func (s *State) hasLostTimes() bool { return s.Stored && s.Due == 0 && repeatOf(s.Rule).HasDayOrLast() }

// timesShown is the number of next times in an answer: enough to see a weekend or a change of the clocks.
const timesShown = 5

// Show returns the schedule with a key for operators, without Input and the problems that depend on the code.
func (s *State) Show(key string) *answer.Schedule {
	shown := &answer.Schedule{
		Rule: s.Rule, Paused: s.Paused, LastRun: s.LastRun, Stored: s.Stored, Overlap: s.Overlap,
		CatchUp: durationText(s.CatchUp), Jitter: durationText(s.Jitter), Skipped: s.Skipped, LastError: s.LastError,
	}
	shown.Workflow, shown.ID = SplitKey(key)

	repeat := repeatOf(s.Rule)
	if name, rest, found := msg.CutZone(repeat.Cron); found {
		shown.Zone, shown.Rule = name, "cron "+rest
	}
	shown.Monthly, shown.Time = repeat.Monthly()
	shown.Note = noteOn(repeat)

	if s.hasLostTimes() {
		shown.Problem = "an older release could not read its rule, and has stopped it: put it again, and backfill the missed times"
	}
	if s.Running != nil {
		shown.Running = s.Running.shownID()
	}
	for _, w := range s.Waiting {
		shown.Waiting += w.Count
	}
	if s.Refused != nil && s.Running == nil && s.oldest() != nil {
		shown.Problem = "its queue is full: it tries again at " + s.Refused.Retry.Std().Format(time.RFC3339)
	}
	if s.Held && s.Stored && !s.Paused {
		shown.Problem = s.holdProblem()
	}

	if s.Due == 0 || s.Paused {
		return shown
	}
	shown.Next = s.Due.Std()
	location, err := zone.Load(cmp.Or(shown.Zone, "UTC"))
	for t := s.Due; err == nil && t != 0 && len(shown.Times) < timesShown; t = repeat.Next(t, t) {
		shown.Times = append(shown.Times, t.Std().In(location))
	}
	return shown
}

// holdProblem describes a hold whose cause may have gone.
func (s *State) holdProblem() string {
	when := "within an hour"
	if s.Hold != nil {
		when = "by " + s.Hold.Retry.Std().Format(time.RFC3339)
	}
	return "it is held, because earlier code could not start its runs: it continues " + when + ", or at once after holdfast schedules resume"
}
