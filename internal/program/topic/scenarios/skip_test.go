//go:build integration

package scenarios

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/topic"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// Goal: a refused event stops only itself, and is never lost. Method: in worlds with all faults, two sinks and a URL
// refuse the events 2 and 3 of six. An operator skips them, mends the receivers, and redelivers the letters.

type skipWorld struct {
	sinkWorld
	mended bool
	posted string
}

func (s *skipWorld) refuse(r *broker.Record) error {
	if !s.mended && bytes.ContainsAny(r.Value, "23") {
		return errors.New("too large")
	}
	return nil
}

func (s *skipWorld) RoundTrip(r *http.Request) (*http.Response, error) {
	status := http.StatusBadRequest
	if id := withoutHash(r.Header.Get("ce-id")); s.refuse(&broker.Record{Value: []byte(id)}) == nil {
		s.posted, status = s.posted+id, http.StatusOK
	}
	return &http.Response{StatusCode: status}, nil
}

// received returns the events of the three receivers. Only those of the sink with transactions have their repeats.
func (s *skipWorld) received() (once, often, posted string) {
	distinct := func(all string) string { return string(slices.Compact(slices.Sorted(slices.Values([]byte(all))))) }
	for _, r := range s.broker.Records("once") {
		once += string(r.Value)
	}
	for _, r := range s.broker.Records("often") {
		often += string(r.Value)
	}
	return once, distinct(often), distinct(s.posted)
}

func (s *skipWorld) operate(c *world.Client) {
	c.Stays = true
	var b topic.Batch
	for n := range 6 {
		b.Events = append(b.Events, topic.Event{Body: fmt.Append(nil, n)})
	}
	s.call(c, topic.HandlerBatch, &b)
	s.call(c, topic.HandlerSubscribe, &topic.Subscriber{Name: "url", Subscription: topic.Subscription{Oldest: true, URL: "http://receiver"}})
	for _, name := range []string{"once", "often"} {
		_, _ = s.broker.CreateTopic(c.Context(), name, 1, 1) // never fails
		r := &topic.SinkRequest{Name: name, Output: topic.Output{To: "main/" + name, ExactlyOnce: name == "once"}}
		s.call(c, topic.HandlerSinkSet, r)
		s.call(c, topic.HandlerSinkSkip, r) // call repeats it until there is a refusal
		s.call(c, topic.HandlerSinkSkip, r)
		s.call(c, topic.HandlerSkip, &topic.Subscriber{Name: "url"})
	}
	s.world.Go("redeliverer", s.redeliver)
}

// redeliver needs a client of its own, whose requests are not hidden.
func (s *skipWorld) redeliver(c *world.Client) {
	c.Stays = true
	letters := func() []msg.DeadLetter {
		c.Sleep(5 * time.Second)
		return c.Do(msg.Request{Operation: msg.OperationDeadLetters, Limit: 10}).DeadLetters
	}
	for range 100 {
		all := letters()
		once, often, posted := s.received()
		if s.mended && strings.Contains(once, "2") && strings.Contains(once, "3") && often+posted == "012345012345" {
			return
		}
		s.mended = s.mended || len(all) == 6 && once+often+posted == "014501450145"
		for n, letter := range all {
			if s.mended || n == 0 { // one that fails again stays a letter
				c.Do(msg.Request{Operation: msg.OperationRedeliver, Invocation: letter.ID})
			}
		}
	}
	s.world.Fail("got %d letters and the events %s, want 6 and 0145 before the mending (%t), and then all", len(letters()), fmt.Sprintln(s.received()), s.mended)
}

func TestSkippedEventsAreDeadLettersInEveryWorld(t *testing.T) {
	for seed := range uint64(fulltest.Count(6, 32)) {
		s := new(skipWorld)
		s.random, s.broker.Fail, s.broker.Refuse = rand.New(rand.NewPCG(seed, 0)), s.fail, s.refuse
		newProgram := func(int) program.Program {
			return topic.New(topic.Config{Brokers: map[string]broker.Conn{"main": &s.broker}, Prefixes: []string{"http://receiver"}, Transport: s})
		}
		c := world.Config{Seed: seed, Rates: fault.All(), Program: newProgram(0), NewProgram: newProgram, Calm: time.Minute, Patience: time.Hour}
		if seed%4 == 3 {
			c.Nodes = 3
		}
		s.world = world.New(c)
		s.world.Go("operator", s.operate)
		if r := s.world.Run(); r.Violation != "" {
			t.Fatalf("seed %d: %s", seed, r.Violation)
		}
	}
}

type transportFunc func() *http.Response

func (f transportFunc) RoundTrip(*http.Request) (*http.Response, error) { return f(), nil }

func TestURLGetsThePauseThatItAsksFor(t *testing.T) {
	for _, c := range []struct {
		status int
		asked  string
		want   time.Duration
	}{
		{429, "20", 20 * time.Second}, {503, "Tue, 01 Jan 2030 00:02:00 GMT", 2 * time.Minute}, {429, "99999999999999999999", time.Hour},
		{429, "-5", 0}, {500, "", 0}, {413, "", 30 * time.Second}, {410, "", time.Hour},
	} {
		var s simulation
		var times []time.Duration
		receiver := transportFunc(func() *http.Response {
			if times = append(times, s.world.Clock()); len(times) > 1 {
				return &http.Response{StatusCode: http.StatusOK}
			}
			return &http.Response{StatusCode: c.status, Header: http.Header{"Retry-After": {c.asked}, "Date": {"Tue, 01 Jan 2030 00:00:00 GMT"}}}
		})
		s.world = world.New(world.Config{Memory: true, Bound: 2 * time.Hour, Program: topic.New(topic.Config{Prefixes: []string{"http://receiver"}, Transport: receiver})})
		s.world.Go("publisher", func(client *world.Client) {
			s.call(client, topic.HandlerSubscribe, &topic.Subscriber{Name: "url", Subscription: topic.Subscription{URL: "http://receiver"}})
			s.call(client, topic.HandlerPublish, &topic.Event{})
			client.Sleep(c.want + time.Minute)
		})
		if r := s.world.Run(); r.Violation != "" || len(times) != 2 || (times[1]-times[0]).Truncate(time.Second) != c.want {
			t.Errorf("%+v: got requests at %v, and the violation %q", c, times, r.Violation)
		}
	}
}

func TestSkipKeepsThePauseThatAURLAsksFor(t *testing.T) {
	var s simulation
	var times []time.Duration
	receiver := transportFunc(func() *http.Response {
		if times = append(times, s.world.Clock()); len(times) > 1 {
			return &http.Response{StatusCode: http.StatusOK}
		}
		return &http.Response{StatusCode: http.StatusTooManyRequests, Header: http.Header{"Retry-After": {"120"}}}
	})
	s.world = world.New(world.Config{Memory: true, Bound: time.Hour, Program: topic.New(topic.Config{Prefixes: []string{"http://receiver"}, Transport: receiver})})
	s.world.Go("operator", func(c *world.Client) {
		s.call(c, topic.HandlerSubscribe, &topic.Subscriber{Name: "url", Subscription: topic.Subscription{URL: "http://receiver"}})
		s.call(c, topic.HandlerPublish, &topic.Event{})
		c.Sleep(time.Second)
		s.call(c, topic.HandlerSkip, &topic.Subscriber{Name: "url"})
		s.call(c, topic.HandlerPublish, &topic.Event{})
		c.Sleep(3 * time.Minute)
	})
	if r := s.world.Run(); r.Violation != "" || len(times) != 2 || times[1]-times[0] < 2*time.Minute {
		t.Errorf("got requests at %v and the violation %q, want two requests, two minutes apart", times, r.Violation)
	}
}

func TestRedeliveryToAPausedSinkKeepsTheReasonOfTheLetter(t *testing.T) {
	s := new(skipWorld)
	s.broker.Refuse = s.refuse
	_, _ = s.broker.CreateTopic(t.Context(), "out", 1, 1) // never fails
	s.world = world.New(world.Config{Memory: true, Program: topic.New(topic.Config{Brokers: map[string]broker.Conn{"main": &s.broker}})})
	s.world.Go("operator", func(c *world.Client) {
		s.call(c, topic.HandlerPublish, &topic.Event{Body: []byte("2")})
		for _, handler := range []string{topic.HandlerSinkSet, topic.HandlerSinkSkip, topic.HandlerSinkPause} {
			s.call(c, handler, &topic.SinkRequest{Name: "out", Output: topic.Output{To: "main/out"}})
		}
	})
	var reason string
	s.world.Go("redeliverer", func(c *world.Client) {
		for range 2 {
			c.Sleep(time.Minute)
			for _, letter := range c.Do(msg.Request{Operation: msg.OperationDeadLetters, Limit: 10}).DeadLetters {
				reason = letter.Reason
				c.Do(msg.Request{Operation: msg.OperationRedeliver, Invocation: letter.ID})
			}
		}
	})
	if r := s.world.Run(); r.Violation != "" || !strings.Contains(reason, "too large") || !strings.Contains(reason, "is paused") {
		t.Errorf("got the reason %q and the violation %q, want both the refusal and the pause", reason, r.Violation)
	}
}
