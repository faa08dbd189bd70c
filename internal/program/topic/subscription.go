package topic

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/program/post"
)

const (
	subscriptionsMax = 1000    // each event costs time for each; an actor cannot be refused, because it does not wait
	turnBytesMax     = 2 << 20 // deliveries beyond it wait for another turn
	deliveryBytes    = 512     // about, for the names and headers of a message
)

// Words in place of a secret in an HTTP request. No message has them: each selects a handler.
const (
	KeepSecret = "keep" // the subscription must have secrets, and keeps them
	NoSecret   = "none" // ends the signing
)

// pauseMax is the longest pause between two tries, unless the receiver asks for more. A lasting refusal gets it at once.
const pauseMax = 30 * time.Second

// PauseAfter returns the pause after a number of failed deliveries of an event, from 1.
func PauseAfter(failures uint32) time.Duration {
	return min(100*time.Millisecond<<min(failures-1, 30), pauseMax)
}

func (p *Position) isBehind() bool { return p.Ticket != "" }

// askedPrefix begins the ticket of a pause that the receiver has asked for.
const askedPrefix = "asked-"

func (p *Position) isAskedToWait() bool { return strings.HasPrefix(p.Ticket, askedPrefix) }

func (s *Subscription) isHidden() bool { return (&msg.Kind{Name: s.Target.Kind}).Hidden() }

func (s *Subscriber) key() string {
	if s.Actor == "" {
		return s.Name
	}
	return s.Actor + "/" + s.Name
}

// eachSubscription visits the subscriptions as they were before the turn, up to an error.
func (t *turn) eachSubscription(visit func(name string, s *Subscription) error) (err error) {
	t.fields.Entries(fieldSubscriptions, func(name string, value []byte) bool {
		var s Subscription
		if err = codec.DecodeKnown("Subscription", value, &s); err == nil {
			err = visit(name, &s)
		}
		return err == nil
	})
	return err
}

func (t *turn) subscription(name string) (s Subscription, found bool, err error) {
	value, found := t.fields.Entry(fieldSubscriptions, name)
	err = codec.DecodeKnown("Subscription", value, &s)
	return s, found, err
}

func (t *turn) store(name string, s *Subscription) {
	t.change(msg.ChangePut, fieldSubscriptions, name, codec.Append([]byte{}, s))
	t.noteLag(s)
	t.noteMove(name, s.Position)
}

func (t *turn) remove(name string) {
	t.change(msg.ChangeRemove, fieldSubscriptions, name, nil)
	t.noteMove(name, Position{})
	t.subscriptions--
}

func (t *turn) noteMove(name string, to Position) {
	if t.moved == nil {
		t.moved = map[string]Position{}
	}
	t.moved[name] = to
}

func (t *turn) handleSubscribe(by *Subscriber) error {
	name, s := by.key(), &by.Subscription
	if s.URL != "" {
		if err := t.program.sender.CheckURL(s.URL); err != nil {
			t.outcome.Err = msg.Invalid("%v", err)
			return nil
		}
	}
	before, found, err := t.subscription(name)
	if s.URL != "" {
		s.Receipt = post.NextReceipt(before.Receipt, s.Receipt)
	}
	if s.URL != "" && t.Message.Handler != HandlerSigned {
		s.Secrets = before.Secrets
	}
	switch {
	case err != nil:
		return err
	case t.Message.Handler == HandlerKeepSecrets && s.Secret == "":
		t.outcome.Err = msg.Invalid("subscription %q has no secret to keep: give one, or none", name)
		return nil
	case !found && by.Actor == "" && t.subscriptions >= subscriptionsMax:
		t.outcome.Err = msg.Errorf(msg.CodeConflict, "the topic has %d subscriptions: delete one", t.subscriptions)
		return nil
	case by.From != nil && by.From.Number > t.root.Next:
		t.outcome.Err = msg.Invalid("the topic has no event %d: start at %d or earlier", by.From.Number, t.root.Next)
		return nil
	case by.From != nil && by.From.Number != 0 && by.From.Number < t.root.First:
		t.outcome.Err = msg.Invalid("event %d is gone: start at %d or later, or at the oldest event with --from 0", by.From.Number, t.root.First)
		return nil
	case by.From != nil:
		s.Position = Position{Next: by.From.Number}
		err = t.advance(name, s)
	case found && before.URL != "" && before.URL != s.URL && (before.Problem != "" || before.isAskedToWait()): // the pause was for the other receiver
		s.Position = Position{Next: before.Next}
		err = t.advance(name, s)
	case found:
		s.Position = before.Position
	case s.Oldest:
		err = t.advance(name, s)
	}
	t.noteAddress(name, before.address(), s.address())
	if t.store(name, s); !found {
		t.subscriptions++
	}
	return err
}

func (t *turn) handleUnsubscribe(by *Subscriber) error {
	switch s, found, err := t.subscription(by.key()); {
	case err != nil:
		return err
	case s.Sink != nil:
		t.outcome.Err = msg.Errorf(msg.CodeConflict, "subscription %q is a sink: use holdfast sink delete %s", by.Name, by.Name[len(sinkPrefix):])
	case found:
		t.remove(by.key())
		t.noteAddress(by.key(), s.address(), "")
	case by.Actor == "":
		t.outcome.Err = msg.NotFound("topic %q has no subscription %q", t.Message.Target.Key, by.Name)
	}
	return nil
}

// newTicket returns the name of a subscription, after a word that no other turn makes.
func (t *turn) newTicket(name string) string {
	return fmt.Sprintf("%x %s", msg.FingerprintOf(fmt.Sprint(t.Message.ID, t.Message.Invocation, t.State.Version, t.Now)), name)
}

func (t *turn) handleAck(a *Ack) error {
	if strings.HasPrefix(a.Ticket, endPrefix) {
		return t.noteEnd(a)
	}
	_, name, _ := strings.Cut(a.Ticket, " ")
	s, found, err := t.subscription(name)
	if s.Erasing {
		a.Problem = erasedProblem(a.Problem)
	}
	t.outcome.Erases, s.Erasing = s.Erasing, false
	switch {
	case err != nil || !found || s.Ticket != a.Ticket: // it was removed or moved
		t.outcome.Erases = t.root.mayHaveErased()
		t.root.Deleted = t.root.Deleted || !t.State.Exists
		return err
	case s.Sink != nil:
		t.ackSink(name, &s, a)
		return nil
	case a.Busy:
		s.Failures, s.Problem = s.Failures+1, a.Problem
		t.pause(name, &s, t.Now.Add(PauseAfter(s.Failures)))
	case a.Problem != "":
		t.fail(name, &s, a)
	case a.Delivered:
		s.Position = Position{Next: s.Next + 1}
		fallthrough
	default:
		err = t.advance(name, &s)
	}
	t.store(name, &s)
	return err
}

// fail notes a failed delivery, which is tried again after a pause.
func (t *turn) fail(name string, s *Subscription, a *Ack) {
	if !a.Refused || a.Problem != s.Problem {
		t.outcome.Report(fmt.Sprintf("subscription %s, event %d: %s", name, s.Next, a.Problem))
	}
	s.Failures, s.Problem, s.Refused = s.Failures+1, a.Problem, a.Refused
	pause := PauseAfter(s.Failures)
	if a.Refused {
		pause = pauseMax
	}
	s.Ticket = t.newTicket(name)
	if a.PauseSeconds > 0 {
		s.Ticket = askedPrefix + s.Ticket
	}
	t.wake(s, t.Now.Add(max(pause, time.Duration(a.PauseSeconds)*time.Second)))
}

// pause lets a subscription continue in a later turn.
func (t *turn) pause(name string, s *Subscription, until msg.Time) {
	s.Ticket = t.newTicket(name)
	t.wake(s, until)
}

// wake sends the Ack that ends a pause.
func (t *turn) wake(s *Subscription, until msg.Time) {
	t.outcome.Sends = append(t.outcome.Sends, msg.Outgoing{Target: t.Message.Target, Handler: HandlerAck, Payload: payload(&Ack{Ticket: s.Ticket}), NotBefore: until})
}

// advance delivers the events from s.Next on, until the subscription has to wait.
func (t *turn) advance(name string, s *Subscription) error {
	if s.Sink != nil {
		t.advanceSink(name, s)
		return nil
	}
	for s.Next, s.Ticket = max(s.Next, t.root.First), ""; s.Next < t.root.Next; s.Next++ {
		encoded := t.event(s.Next)
		if encoded == nil {
			s.Position = Position{Next: s.Next} // the failures were those of the erased event
			continue
		}
		if t.bytes > 0 && t.bytes+len(encoded) > turnBytesMax {
			t.pause(name, s, 0)
			return nil
		}
		t.bytes += len(encoded) + deliveryBytes
		var e Event
		if err := codec.Decode("Event", encoded, &e); err != nil {
			return err
		}
		if t.deliver(name, s, &e); s.isBehind() {
			return nil
		}
	}
	s.Position = Position{}
	return nil
}

// deliver sends an event. It gives the subscription a ticket if the receiver will send an Ack.
func (t *turn) deliver(name string, s *Subscription, e *Event) {
	if s.URL != "" || s.isHidden() || s.Target.Kind == "" && t.paces(e) {
		s.Ticket = t.newTicket(name)
	}
	e.Subscription, e.Ticket, e.URL, e.Secrets = name, s.Ticket, s.URL, s.Secrets
	e.Receipt = s.Receipt
	switch o := t.outcome; {
	case s.URL != "":
		o.Tasks = append(o.Tasks, msg.Task{Activity: Activity, Handler: HandlerAck, Retry: remote.AttemptsRetry, Input: payload(e)})
	case s.isHidden():
		o.Sends = append(o.Sends, msg.Outgoing{Target: s.Target, Handler: s.Handler, Payload: payload(e), Traceparent: e.Trace})
	case s.isOfService():
		t.deliverToService(name, s, e)
	case s.Target.Kind != "" && !t.program.serves(s): // the engine would refuse the whole turn
		t.fail(name, s, &Ack{Problem: fmt.Sprintf("the program has no handler %s of %s: bind it, or change the subscription", s.Handler, s.Target.Kind)})
	case s.Target.Kind != "":
		s.Failures, s.Problem = 0, ""
		m := t.toHandler(s, e)
		t.bytes += max(len(m.Payload.Body)-len(e.Body), 0) // escapes may multiply its size
		o.Sends = append(o.Sends, m)
	default:
		parts := strings.SplitN(name, "/", 4) // the key of an actor has three
		e.Subscription = parts[3]
		o.Sends = append(o.Sends, msg.Outgoing{Target: msg.Ref{Kind: ActorKind, Key: strings.Join(parts[:3], "/")}, Handler: ActorHandler, Payload: payload(e), Traceparent: e.Trace})
	}
}

// toHandler returns the message for a handler of the application. If the event names no entity, the
// message goes to the topic itself, because only an input can become a dead letter.
func (t *turn) toHandler(s *Subscription, e *Event) msg.Outgoing {
	e.Complete()
	key := cmp.Or(s.Target.Key, e.Attribute("subject"), e.Topic)
	if msg.ValidKey(key) == nil {
		return t.toEntity(s, e, key)
	}
	input := keyless{Subscription: e.Subscription, Event: e.Structured()}
	return msg.Outgoing{Target: t.Message.Target, Handler: HandlerKeyless, Payload: msg.Payload{Body: jsonOf(input)}, Traceparent: e.Trace}
}

func (t *turn) toEntity(s *Subscription, e *Event, key string) msg.Outgoing {
	return t.program.handlers.Message(e, msg.Ref{Kind: s.Target.Kind, Key: key}, s.Handler)
}

// keyless is an event whose subject is no valid key. It is JSON, because operators read it.
type keyless struct {
	Subscription string          `json:"subscription"`
	Event        json.RawMessage `json:"event"`
	Skipped      *skipped        `json:"skipped,omitempty"` // not nil: the event is a dead letter for this reason instead
}

// handleKeyless makes a dead letter of such an event. After a redelivery it treats the event like one
// without a subject.
func (t *turn) handleKeyless() error {
	var input keyless
	if err := json.Unmarshal(t.Message.Payload.Body, &input); err != nil {
		return err
	}
	if input.Skipped != nil {
		return t.handleSkipped(&input)
	}
	e, err := parseStructured(input.Event)
	if err != nil {
		return err
	}
	s, _, err := t.subscription(input.Subscription)
	switch key := cmp.Or(s.Target.Key, t.Message.Target.Key); {
	case s.isOfService():
		t.retryInService(input.Subscription, &s, &e)
		return nil
	case t.Message.ID.Number > 0: // a dead letter that is delivered again has no number
		t.outcome.Err = msg.Invalid("the subject names no entity for subscription %q (redeliver sends the event to the key %q): %v",
			input.Subscription, key, msg.ValidKey(e.Attribute("subject")))
	case !t.program.serves(&s):
		t.outcome.Err = msg.NotFound("the topic no longer has a subscription %q of a handler: set it, or discard the event", input.Subscription)
	default:
		e.Trace = t.Message.Traceparent
		t.outcome.Sends = append(t.outcome.Sends, t.toEntity(&s, &e, key))
		return nil
	}
	t.outcome.DeadLetter = t.outcome.Err.Message
	return err
}
