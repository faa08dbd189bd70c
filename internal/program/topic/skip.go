package topic

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// This file makes a dead letter of an event that a broker or a URL does not take, and delivers it again
// (docs/design/views.md#topics).

// readableBytesMax bounds the data that such a letter also has in a form for people.
const readableBytesMax = 16 << 10

// skipped is the part of a keyless input that makes it such a letter. Its JSON is stored.
type skipped struct {
	Reason string `json:"reason"`          // empty: a redelivery has succeeded
	Stored []byte `json:"stored"`          // the Event
	Tried  bool   `json:"tried,omitempty"` // the input is the result of a redelivery
}

// again is the input of activityAgain. Its JSON is stored.
type again struct {
	Letter      keyless `json:"letter"`
	Ticket      string  `json:"ticket"`
	URL         string  `json:"url,omitempty"`
	Receipt     string  `json:"receipt,omitempty"`
	To          string  `json:"to,omitempty"` // of a sink, as are the next ones
	Raw         bool    `json:"raw,omitempty"`
	Incarnation string  `json:"incarnation,omitempty"`
	Secrets
}

// NothingToSkip returns the error for a skip in a sink that is not stopped at one event or row.
func NothingToSkip(name string) *msg.Error {
	return msg.Errorf(msg.CodeConflict, "the target of sink %s refuses nothing now: holdfast sink show has its state", name)
}

// skipInSink keeps the incarnation. The broker lacks the refused event, so its mark is not beyond the position.
func (t *turn) skipInSink(r *SinkRequest, s *Subscription) {
	switch other := r.Shown.Check(r.Name, &Place{Number: s.Next}, s.Problem); {
	case !s.Refused:
		t.outcome.Err = NothingToSkip(r.Name)
	case other != nil:
		t.outcome.Err = other
	case s.Sink.Writing:
		t.outcome.Err = msg.Errorf(msg.CodeConflict, "sink %s is trying event %d again: repeat the skip in a moment", r.Name, s.Next)
	default:
		t.skip(sinkPrefix+r.Name, s)
	}
}

// handleSkip takes any failure for a refusal, because many receivers answer a bad event with status 500.
func (t *turn) handleSkip(by *Subscriber) error {
	s, found, err := t.subscription(by.Name)
	t.outcome.Exempt = true
	switch {
	case err != nil:
	case !found || s.URL == "":
		t.outcome.Err = msg.NotFound("topic %q has no subscription %q of a URL", t.Message.Target.Key, by.Name)
	case s.Problem == "" || s.Next < t.root.First:
		t.outcome.Err = msg.Errorf(msg.CodeConflict, "subscription %q has no event that has failed: there is nothing to skip", by.Name)
	case by.From != nil && by.From.Number != s.Next:
		t.outcome.Err = msg.Errorf(msg.CodeConflict, "subscription %q has moved on from event %d: look at event %d first", by.Name, by.From.Number, s.Next)
	default:
		before := s.Position
		t.skip(by.Name, &s)
		if t.outcome.Err != nil {
			break
		}
		if before.isAskedToWait() { // the pause is for the URL, and not for the event
			s.Ticket = before.Ticket
		} else {
			err = t.advance(by.Name, &s)
		}
		t.store(by.Name, &s)
	}
	return err
}

// skip moves a subscription past its next event, and sends the letter.
func (t *turn) skip(name string, s *Subscription) {
	var e Event
	stored := t.event(s.Next)
	if stored == nil { // an erased event gets no letter
		s.Position = Position{Next: s.Next + 1}
		return
	}
	if err := codec.Decode("Event", stored, &e); err != nil {
		t.outcome.Err = msg.Errorf(msg.CodeFailed, "event %d cannot be read: %v", s.Next, err)
		return
	}

	e.Complete()
	if len(e.Body) > readableBytesMax {
		e.Body, e.Form = nil, 0
	}
	reason := fmt.Sprintf("an operator has skipped event %d for subscription %s: %s", s.Next, name, s.Problem)
	t.sendLetter(&keyless{Subscription: name, Event: e.Structured(), Skipped: &skipped{Reason: reason, Stored: stored}})
	s.Position = Position{Next: s.Next + 1}
}

func (t *turn) sendLetter(letter *keyless) {
	t.outcome.Sends = append(t.outcome.Sends, msg.Outgoing{Target: t.Message.Target, Handler: HandlerKeyless, Payload: msg.Payload{Body: jsonOf(letter)}})
}

// handleSkipped makes the dead letter, begins its redelivery, or takes the result of that.
func (t *turn) handleSkipped(letter *keyless) error {
	s, _, err := t.subscription(letter.Subscription)
	if s.Sink != nil {
		s.Sink.noteRestore(t.program.config.Restored)
	}

	switch k := letter.Skipped; {
	case k.Tried:
		t.outcome.Erases = t.root.mayHaveErased()
		k.Tried = false
		t.root.Deleted = t.root.Deleted || !t.State.Exists
		if k.Reason != "" {
			t.sendLetter(letter)
		}
		return err
	case t.Message.ID.Number > 0: // see handleKeyless
		t.outcome.Err = msg.Errorf(msg.CodeFailed, "%s", k.Reason)
	case s.URL == "" && (s.Sink == nil || s.Sink.Paused):
		t.outcome.Err = msg.Errorf(msg.CodeConflict, "%s; not redelivered, because subscription %q is paused or deleted: let it run, or discard the event", k.Reason, letter.Subscription)
	default:
		a := again{Letter: *letter, Ticket: t.newTicket(""), URL: s.URL, Receipt: s.Receipt, Secrets: s.Secrets}
		if s.Sink != nil {
			a.To = s.Sink.To
			a.Raw = s.Sink.Raw
			a.Incarnation = s.Sink.Incarnation
		}
		t.program.decided.Store(a.Ticket, true)
		t.outcome.Tasks = append(t.outcome.Tasks, msg.Task{Activity: activityAgain, Handler: HandlerKeyless, Retry: remote.AttemptsRetry, Input: msg.Payload{Body: jsonOf(&a)}})
		return err
	}

	t.outcome.DeadLetter = t.outcome.Err.Message
	return err
}

// performAgain tries a skipped event once, beside the subscription and outside its transactions. It returns the letter.
func (p *Program) performAgain(ctx context.Context, t *msg.TaskRun, o *msg.TaskOutcome) {
	var a again
	if err := json.Unmarshal(t.Task.Input.Body, &a); err != nil {
		o.Fault = err.Error()
		return
	}
	k := a.Letter.Skipped
	k.Tried, k.Reason = true, ""
	if err := p.deliverAgain(ctx, &a); err != nil {
		k.Reason = fmt.Sprintf("the redelivery for subscription %s has failed: %.500s", a.Letter.Subscription, err)
	}
	o.Output.Body = jsonOf(&a.Letter)
}

func (p *Program) deliverAgain(ctx context.Context, a *again) error {
	if !p.decided.CompareAndDelete(a.Ticket, true) { // the task may be from a backup
		return errors.New("it was interrupted, and the receiver may have the event")
	}

	var e Event
	if err := codec.Decode("Event", a.Letter.Skipped.Stored, &e); err != nil {
		return err
	}

	if a.URL != "" {
		e.URL = a.URL
		e.Subscription = a.Letter.Subscription
		e.Secrets = a.Secrets
		e.Receipt = a.Receipt
		return p.post(ctx, &e)
	}

	sink := strings.TrimPrefix(a.Letter.Subscription, sinkPrefix)
	err := p.write(ctx, &write{Sink: a.Ticket, receiver: sink, Output: Output{To: a.To, Raw: a.Raw}, Incarnation: a.Incarnation, Hashes: true,
		Events: []encodedEvent{a.Letter.Skipped.Stored}})
	if open, found := p.writers.Take(a.Ticket); found {
		open.Close()
	}
	return err
}
