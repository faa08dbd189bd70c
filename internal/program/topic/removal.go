package topic

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program/service/publish"
)

// This file erases events by their subject and by their age.

// Bounds of the events that one turn examines. They keep it short, and its record small.
const (
	scanEventsMax = 2000
	scanBytesMax  = 8 << 20
)

// expiryPauseMax is the longest time for which expired events gather, so that not each needs a turn.
const expiryPauseMax = time.Minute

// scan counts the events that a turn has examined.
type scan struct{ events, bytes int }

func (s *scan) isFull() bool { return s.events >= scanEventsMax || s.bytes >= scanBytesMax }

// decode returns nil for an erased event.
func (s *scan) decode(encoded []byte) (*Event, error) {
	s.events, s.bytes = s.events+1, s.bytes+len(encoded)
	if encoded == nil {
		return nil, nil
	}
	e := new(Event)
	return e, codec.Decode("Event", encoded, e)
}

// HasSubject completes an event, and reports whether it has a subject.
func (e *Event) HasSubject(subject string) bool {
	e.Complete()
	return e.Attribute("subject") == subject
}

// handleErase erases a subject among some events, and leaves the rest to a tail call. It sets Erases also if it finds
// none, because files may have events that the topic has deleted.
func (t *turn) handleErase() error {
	var x publish.Erasure
	if err := json.Unmarshal(t.Message.Payload.Body, &x); err != nil {
		return err
	}

	o, r := t.outcome, &t.root
	o.Erases = true
	o.Exempt = true
	r.Erasures++
	r.Deleted = r.Deleted || !t.State.Exists
	t.erased = map[uint64]bool{}

	x.From = max(x.From, r.First)
	x.Before = min(cmp.Or(x.Before, r.Next), r.Next)
	for examined := new(scan); x.From < x.Before && !examined.isFull(); x.From++ {
		e, err := examined.decode(t.event(x.From))
		if err != nil {
			return err
		}
		if e != nil && e.HasSubject(x.Subject) {
			t.drop(x.From)
			t.erased[x.From] = true
			x.Erased++
		}
	}

	if x.From < x.Before {
		o.Tail = &msg.Outgoing{Target: t.Message.Target, Handler: publish.HandlerErase, Payload: msg.Payload{Body: jsonOf(x)}}
	} else {
		o.Output.Body = jsonOf(x.Erased)
	}
	return t.markDeliveries()
}

// markDeliveries lets the Ack of each delivery that may have an erased event set Erases: its record deletes that copy.
// It also erases the error of a receiver that may quote such an event.
func (t *turn) markDeliveries() error {
	return t.eachSubscription(func(name string, s *Subscription) error {
		mayQuote := s.Sink != nil && (s.Sink.Writing || s.Problem != "") // a batch has many events
		if s.isBehind() && (t.erased[s.Next] || (len(t.erased) > 0 && mayQuote)) {
			s.Erasing = true
			s.Problem = erasedProblem(s.Problem)
			t.store(name, s)
		}
		return nil
	})
}

// erasedProblem returns the text that replaces the problem of a delivery that may have had an erased event.
func erasedProblem(problem string) string {
	if problem == "" {
		return ""
	}
	return "the delivery has failed; its error was erased, because it may quote an erased event"
}

// mayHaveErased reports whether a delivery that no subscription waits for may have a copy of an erased event.
func (r *Root) mayHaveErased() bool { return r.Erasures > 0 || r.AgeMax > 0 }

func (t *turn) handleAge() error {
	var age time.Duration
	if err := json.Unmarshal(t.Message.Payload.Body, &age); err != nil {
		return err
	}

	r := &t.root
	t.outcome.Exempt = true
	r.Deleted = r.Deleted || !t.State.Exists
	if age == r.AgeMax {
		return nil
	}

	r.AgeMax = age
	r.AgeSince = cmp.Or(r.AgeSince, t.Now)
	r.Expiry = 0
	if age == 0 {
		t.outcome.Forget = []string{publish.HandlerExpire}
	}
	return nil
}

// handleExpire leaves the work to expire. It sets Erases for the events that trim has deleted before their time.
func (t *turn) handleExpire() error {
	t.root.Expiry, t.root.Deleted = 0, t.root.Deleted || !t.State.Exists
	t.outcome.Exempt, t.outcome.Erases = true, true
	return nil
}

// expiryOf returns the time at which an event has the largest age, or 0 for nil.
func (t *turn) expiryOf(e *Event) msg.Time {
	if e == nil {
		return 0
	}
	return cmp.Or(e.Stored, t.root.AgeSince).Add(t.root.AgeMax)
}

// expire erases the expired events that no subscription needs, and sets the reminder for the next ones.
func (t *turn) expire() error {
	r := &t.root
	if r.AgeMax == 0 || r.Expiry != 0 {
		return nil
	}

	slowest, needed, err := t.slowest()
	if err != nil {
		return err
	}

	for examined := new(scan); r.First < r.Next; r.First++ {
		e, err := examined.decode(t.event(r.First))
		switch due := t.expiryOf(e); {
		case err != nil:
			return err
		case due > t.Now:
			t.expireAt(max(due, t.Now.Add(min(r.AgeMax/10, expiryPauseMax))))
			return nil
		case r.First >= needed: // the turn that moves the subscription continues here
			if e != nil && (t.Message.Handler == publish.HandlerExpire || t.Message.Handler == publish.HandlerAge) {
				t.outcome.Report(overdue(slowest))
			}
			return nil
		case examined.isFull() && examined.events > 1:
			t.expireAt(t.Now)
			return nil
		}

		t.drop(r.First)
		t.outcome.Erases = true
	}
	return nil
}

func (t *turn) expireAt(due msg.Time) {
	t.root.Expiry = due
	t.outcome.Remind = []msg.Reminder{{Name: publish.HandlerExpire, Handler: publish.HandlerExpire, Due: due}}
}

func overdue(subscription string) string {
	return fmt.Sprintf("expired events are kept for subscription %q: let it continue, move it, or delete it", subscription)
}

// describeRemoval adds the gaps and the largest age to the description of a topic.
func (t *turn) describeRemoval(a *answer.Topic) error {
	const day = 24 * time.Hour
	a.Erased = a.Next - a.First - uint64(t.fields.Len(fieldEvents))
	switch age := t.root.AgeMax; {
	case age == 0:
		return nil
	case age%day == 0:
		a.MaxAge = fmt.Sprintf("%dd", age/day)
	default:
		a.MaxAge = age.String()
	}
	slowest, needed, err := t.slowest()
	var oldest *Event
	for n := max(needed, a.First); err == nil && oldest == nil && n < a.Next; n++ {
		oldest, err = new(scan).decode(t.event(n))
	}
	if oldest != nil && t.expiryOf(oldest) <= t.Now {
		a.Overdue = overdue(slowest)
	}
	return err
}
