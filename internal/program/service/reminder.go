package service

import (
	"errors"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/schedule"
)

// dueAt returns the time of a delay or an absolute time; 0 is at once.
func dueAt(now msg.Time, after time.Duration, at time.Time) (msg.Time, error) {
	switch err := schedule.CheckDelay(now, after, at); {
	case err != nil:
		return 0, err
	case after > 0:
		return now.Add(after), nil
	case at.IsZero(), at.Before(now.Std()):
		return 0, nil
	default:
		return msg.TimeOf(at), nil
	}
}

// Schedule is the time of a reminder, or the plan of a workflow's runs.
type Schedule = schedule.Plan

// CancelReminder removes a reminder of the entity, if it is set.
func (t *Turn) CancelReminder(name string) {
	t.live().forgetReminder(name)
	t.outcome.Forget = append(t.outcome.Forget, name)
}

// Remind sets a reminder of the entity that sends it a message. A nil schedule and a
// request that could not be made fail the turn.
func (t *Turn) Remind(h *Handler, name string, when *Schedule, r client.Request, err error) {
	kind := t.live().turn.Message.Target.Kind
	var due msg.Time
	var repeat msg.Schedule
	switch {
	case err != nil:
	case name == "":
		err = errors.New("it has no name")
	case !utf8.ValidString(name):
		err = errors.New("its name is not UTF-8")
	case when == nil:
		err = errors.New("it has no schedule; use After, At, Every or Cron")
	case when.Policy != (schedule.Policy{}):
		err = errors.New("only workflows have overlap, catch-up and jitter; use Plan.When alone")
	case kind != h.Kind.Name && kind != "": // no kind: holdfasttest runs the function alone
		err = fmt.Errorf("%v is no handler of kind %s: an entity can remind only itself", h, kind)
	default:
		due, repeat, err = when.Next(t.turn.Now)
	}
	if err != nil {
		t.Fail(fmt.Errorf("reminder %q: %w", name, err))
		return
	}
	t.forgetReminder(name)
	t.outcome.Remind = append(t.outcome.Remind, msg.Reminder{
		Name: name, Handler: h.Name, Due: due, Schedule: repeat,
		Payload: msg.Payload{ContentType: r.ContentType, Body: r.Body},
	})
}

// forgetReminder removes the name from the outcome: the last change of a reminder
// counts, and the lists of an outcome have no common order.
func (t *Turn) forgetReminder(name string) {
	o := &t.outcome
	o.Forget = slices.DeleteFunc(o.Forget, func(f string) bool { return f == name })
	o.Remind = slices.DeleteFunc(o.Remind, func(r msg.Reminder) bool { return r.Name == name })
}
