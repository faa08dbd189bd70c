package service

import (
	"errors"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// delayMax bounds how far ahead a message or reminder may lie: a hundred years. Times
// are nanoseconds in 64 bits and end in the year 2262.
const delayMax = 100 * 365 * 24 * time.Hour

// dueAt returns the time of a delay or an absolute time; 0 is at once.
func dueAt(now msg.Time, after time.Duration, at time.Time) (msg.Time, error) {
	switch {
	case after < 0:
		return 0, fmt.Errorf("delay %v is negative", after)
	case after > delayMax, at.Sub(now.Std()) > delayMax:
		return 0, errors.New("the time is more than a hundred years ahead")
	case after > 0:
		return now.Add(after), nil
	case at.IsZero(), at.Before(now.Std()):
		return 0, nil
	default:
		return msg.TimeOf(at), nil
	}
}

// Schedule is a time: once, After a delay or At a time, or again and again. The zero
// value is now.
type Schedule struct {
	After  time.Duration
	At     time.Time     // zero: After counts
	Repeat *msg.Schedule // nil: once
}

// next returns when the schedule is first due, counted from now, and how it repeats.
func (s *Schedule) next(now msg.Time) (due msg.Time, repeat msg.Schedule, err error) {
	if s.Repeat == nil {
		due, err = dueAt(now, s.After, s.At)
		return max(due, now), repeat, err
	}
	repeat = *s.Repeat
	if repeat.IsZero() {
		return 0, repeat, fmt.Errorf("it has no time: Every needs a period of at least %v, Cron a text with five fields", msg.EveryMin)
	}
	if err := repeat.Validate(); err != nil {
		return 0, repeat, err
	}
	switch {
	case repeat.Every > delayMax:
		return 0, repeat, fmt.Errorf("period %v is more than a hundred years", repeat.Every)
	case repeat.Every > 0:
		return now.Add(repeat.Every), repeat, nil
	}
	return repeat.Next(now, 0), repeat, nil
}

// text returns the same for equal schedules, and for no others.
func (s *Schedule) text() string {
	switch {
	case s.Repeat != nil && s.Repeat.Cron != "":
		return "cron " + s.Repeat.Cron
	case s.Repeat != nil:
		return "every " + s.Repeat.Every.String()
	case s.At.IsZero():
		return "after " + s.After.String()
	}
	return "at " + s.At.UTC().Format(time.RFC3339Nano)
}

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
	case kind != h.Kind.Name && kind != "": // no kind: holdfasttest runs the function alone
		err = fmt.Errorf("%v is no handler of kind %s: an entity can remind only itself", h, kind)
	default:
		due, repeat, err = when.next(t.turn.Now)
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
