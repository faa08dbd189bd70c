package topic_test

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
			return flagged{topic.New(topic.Config{Brokers: map[string]broker.Conn{"main": &s.broker}, Prefixes: topic.Prefixes{"http://receiver"}, Transport: s}), t}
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
}
