//go:build integration

package scenarios

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/service/publish"
	"github.com/holdfast-io/holdfast/internal/program/topic"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// Goal: erasure and expiry remove only their own events, and stop no receiver. Method: in worlds with all faults, the odd
// events are erased while a sink with transactions is writing them. Other receivers begin later. Then all events expire.

type removalWorld struct{ sinkWorld }

// flagged fails a turn that removes an event without Erases.
type flagged struct {
	program.Program
	t *testing.T
}

func (f flagged) Turn(ctx context.Context, in *msg.Turn) *msg.Outcome {
	o := f.Program.Turn(ctx, in)
	if !o.Erases && slices.ContainsFunc(o.Changes, func(c msg.Change) bool { return c.Kind == msg.ChangeRemove }) {
		f.t.Errorf("%s removes an event without Erases", in.Message.Handler)
	}
	return o
}

func (s *removalWorld) callJSON(c *world.Client, handler, input, want string) {
	for ; ; c.Sleep(300 * time.Millisecond) {
		r := c.DoHidden(msg.Request{Target: topic.Ref("t"), Handler: handler, Payload: msg.Payload{Body: []byte(input)}, Identity: msg.Identity{IdempotencyKey: handler}})
		if r.Err != nil && r.Err.Retryable() {
			continue
		}
		if r.Err != nil || string(r.Payload.Body) != want {
			s.world.Fail("%s: got %s and error %v, want %s", handler, r.Payload.Body, r.Err, want)
		}
		return
	}
}

func (s *removalWorld) operate(c *world.Client) {
	c.Stays = true
	sink := func(name string) {
		_, _ = s.broker.CreateTopic(c.Context(), name, 1, 1) // never fails
		s.call(c, topic.HandlerSinkSet, &topic.SinkRequest{Name: name, Output: topic.Output{To: "main/" + name, ExactlyOnce: true}})
	}
	var b topic.Batch
	for n := range 6 {
		b.Events = append(b.Events, topic.Event{Body: fmt.Append(nil, n), Attributes: []msg.Header{{Name: "id", Value: fmt.Sprint(n)}, {Name: "subject", Value: fmt.Sprint(n % 2)}}})
	}
	sink("early")
	s.call(c, topic.HandlerBatch, &b)
	s.callJSON(c, publish.HandlerErase, `{"subject":"1"}`, "3")
	sink("late")
	s.call(c, topic.HandlerSubscribe, &topic.Subscriber{Name: "url", Subscription: topic.Subscription{Oldest: true, URL: "http://receiver"}})
	s.callJSON(c, publish.HandlerAge, fmt.Sprint(int64(time.Second)), "")
}

var afterRemoval = regexp.MustCompile(`^(012345|024) 024 \[0 2 4\] 0$`)

func (s *removalWorld) check(state world.State) error {
	var got strings.Builder
	for _, name := range []string{"early", "late"} {
		for _, r := range s.broker.Records(name) {
			got.Write(r.Value)
		}
		got.WriteString(" ")
	}
	if fields := state.Entity(topic.Kind, "t").Fields; fields != nil {
		fmt.Fprint(&got, s.accepted, fields.Len("l"))
	}
	if !afterRemoval.MatchString(got.String()) {
		return fmt.Errorf("the sinks, the URL and the topic have %s, want %s", &got, afterRemoval)
	}
	return nil
}

func TestReceiversPassOverErasedEventsAndGetExpiredOnes(t *testing.T) {
	for seed := range uint64(fulltest.Count(8, 32)) {
		s := new(removalWorld)
		s.random, s.broker.Fail = rand.New(rand.NewPCG(seed, 0)), s.fail
		newProgram := func(int) program.Program {
			return flagged{topic.New(topic.Config{Brokers: map[string]broker.Conn{"main": &s.broker}, Prefixes: []string{"http://receiver"}, Transport: s}), t}
		}
		c := world.Config{Seed: seed, Rates: fault.All(), Program: newProgram(0), NewProgram: newProgram, Calm: time.Minute, Patience: time.Hour}
		if seed%4 == 3 {
			c.Nodes = 3
		}
		s.world = world.New(c)
		s.world.Go("operator", s.operate)
		s.world.Eventually("the receivers have the other events, and the topic none", s.check)
		if r := s.world.Run(); r.Violation != "" {
			t.Fatalf("seed %d: %s", seed, r.Violation)
		}
	}
}

func TestErasureOfABacklogTakesSeveralTurns(t *testing.T) {
	r := newRig(t)
	receiver := httptest.NewServer(http.NotFoundHandler())
	defer receiver.Close()
	r.want("204", "PUT topics/t/subscriptions/stuck", `{"url":"`+receiver.URL+`"}`)
	for range 5 {
		r.want("204", "POST topics/t", "["+strings.Repeat(structured("a", `"subject":"ada"`)+",", 999)+structured("b", `"subject":"bob"`)+"]", "Content-Type", topic.TypeBatch)
	}
	r.await(`"problem"`, "topics/t")
	r.want("204", "POST topics/t/subscriptions/stuck/skip", "")
	r.await("skipped event 0", "dead-letters")
	r.want(`"numbers":[999,1999,2999,3999,4999]}`, "GET topics/t/events?subject=bob", "")
	r.want(`{"erased":4994,"dead_letters":1}`, "DELETE topics/t/events?subject=ada", "")
	r.want(`"numbers":[999,1999,2999,3999,4999]}`, "GET topics/t/events?limit=9", "")
	r.want(`{"erased":5,`, "DELETE topics/t/events?subject=bob", "")
	r.want(`"bytes":0,`, "GET topics/t", "")
	r.want("did you mean t?", "GET topics/T", "")
}

// stepper runs the turns of one topic, and keeps its entries.
type stepper struct {
	msg.Fields // the other methods are not called
	t          *testing.T
	root       msg.Payload
	entries    map[string]map[string][]byte
}

func (s *stepper) Len(field string) int { return len(s.entries[field]) }

func (s *stepper) Entry(field, key string) ([]byte, bool) {
	value, found := s.entries[field][key]
	return value, found
}

func (s *stepper) Entries(field string, visit func(string, []byte) bool) {
	for key, value := range s.entries[field] {
		visit(key, value)
	}
}

func (s *stepper) turn(handler string, input []byte) *msg.Outcome {
	in := &msg.Turn{Message: &msg.Message{Target: topic.Ref("t"), Handler: handler, Payload: msg.Payload{Body: input}}}
	in.State.Exists, in.State.Root, in.State.Fields = true, s.root, s
	o := topic.New(topic.Config{Prefixes: []string{"http://receiver"}, EventsKept: 3000}).Turn(s.t.Context(), in)
	if o.Root == nil {
		s.t.Fatalf("%s: got %+v", handler, o)
	}
	s.root = *o.Root
	for _, c := range o.Changes {
		if s.entries[c.Field] == nil {
			s.entries[c.Field] = map[string][]byte{}
		}
		s.entries[c.Field][c.Key] = c.Value
		if c.Kind == msg.ChangeRemove {
			delete(s.entries[c.Field], c.Key)
		}
	}
	return o
}

// ticket returns the ticket of the only subscription.
func (s *stepper) ticket(o *msg.Outcome) string {
	var stored topic.Subscription
	if err := codec.Decode("Subscription", o.Changes[0].Value, &stored); err != nil || len(o.Tasks) != 1 {
		s.t.Fatalf("got %+v, %v; want a delivery", o, err)
	}
	return stored.Ticket
}

func (s *stepper) erase() *msg.Outcome {
	return s.turn(publish.HandlerErase, []byte(`{"subject":"ada"}`))
}

func newStepper(t *testing.T, events int) *stepper {
	s, one := &stepper{t: t, entries: map[string]map[string][]byte{}}, []topic.Event{{Attributes: []msg.Header{{Name: "id", Value: "1"}, {Name: "subject", Value: "ada"}}}}
	s.turn(topic.HandlerBatch, codec.Append(nil, &topic.Batch{Events: slices.Repeat(one, events)}))
	return s
}

func TestEachTurnOfAnErasureErases(t *testing.T) {
	s := newStepper(t, 2001)
	first := s.erase()
	if last := s.turn(first.Tail.Handler, first.Tail.Payload.Body); !first.Erases || !last.Erases {
		t.Errorf("Erases is %v, then %v; want it set in both", first.Erases, last.Erases)
	}
}

func TestEndOfADeliveryErasesAlsoAfterItsSubscriptionHasMoved(t *testing.T) {
	url := &topic.Subscriber{Name: "a", Subscription: topic.Subscription{Oldest: true, URL: "http://receiver"}}
	sink := &topic.SinkRequest{Name: "a", Output: topic.Output{To: "main/a"}}
	for _, c := range []struct {
		begin, move   string
		first, second codec.Noun
	}{
		{topic.HandlerSubscribe, topic.HandlerUnsubscribe, url, url},
		{topic.HandlerSubscribe, topic.HandlerSubscribe, url, &topic.Subscriber{Name: "a", Subscription: url.Subscription, From: &topic.Place{Number: 1}}},
		{topic.HandlerSinkSet, topic.HandlerSinkSeek, sink, sink},
	} {
		for _, erased := range []bool{false, true} {
			s := newStepper(t, 1)
			ticket := s.ticket(s.turn(c.begin, codec.Append(nil, c.first)))
			if erased {
				s.erase()
			}
			s.turn(c.move, codec.Append(nil, c.second))
			if o := s.turn(topic.HandlerAck, codec.Append(nil, &topic.Ack{Ticket: ticket})); o.Erases != erased {
				t.Errorf("after %s: Erases is %v, want %v", c.move, o.Erases, erased)
			}
		}
	}
}

func TestErasureTakesTheErrorsThatMayQuoteItsEvents(t *testing.T) {
	for handler, input := range map[string]codec.Noun{
		topic.HandlerSubscribe: &topic.Subscriber{Name: "a", Subscription: topic.Subscription{Oldest: true, URL: "http://receiver"}},
		topic.HandlerSinkSet:   &topic.SinkRequest{Name: "a", Output: topic.Output{To: "main/a"}},
	} {
		for _, failsFirst := range []bool{true, false} {
			s := newStepper(t, 1)
			var stored topic.Subscription
			if err := codec.Decode("Subscription", s.turn(handler, codec.Append(nil, input)).Changes[0].Value, &stored); err != nil {
				t.Fatal(err)
			}
			ack := &topic.Ack{Ticket: stored.Ticket, Problem: "bad value QUOTED", Refused: true}
			if stored.Sink != nil {
				ack.Incarnation = stored.Sink.Incarnation
			}
			if !failsFirst {
				s.erase()
			}
			if s.turn(topic.HandlerAck, codec.Append(nil, ack)); failsFirst {
				s.erase()
			}
			for name, value := range s.entries["u"] {
				if text := string(value); strings.Contains(text, "QUOTED") || !strings.Contains(text, "its error was erased") {
					t.Errorf("%s, with the failure first %v: got %q, want an erased error", name, failsFirst, text)
				}
			}
		}
	}
}
