//go:build integration

package scenarios

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/topic"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// Goal: the invariants hold under all faults. Method: a client publishes to a small topic with a
// handler and a URL that often fails, in a simulated node or cluster.

const simulatedEvents, simulatedKept = 12, 2

type simulation struct {
	ids            []string // of the accepted posts, so a repeat with another hash counts twice
	world          *world.World
	requests       int
	posts, refused int
	published      []string
	accepted       []string // by the URL, without repeats
}

func (s *simulation) RoundTrip(r *http.Request) (*http.Response, error) {
	if s.posts++; s.posts%7 < 4 {
		return &http.Response{StatusCode: http.StatusBadGateway}, nil
	}
	if id := r.Header.Get("ce-id"); !slices.Contains(s.ids, id) {
		s.ids = append(s.ids, id)
		s.accepted = append(s.accepted, withoutHash(id))
	}
	return &http.Response{StatusCode: http.StatusOK}, nil
}

var idHash = regexp.MustCompile(`-[0-9a-f]{16}$`)

func withoutHash(id string) string { return idHash.ReplaceAllString(id, "") }

func (s *simulation) call(c *world.Client, handler string, input codec.Noun) {
	for s.requests++; ; c.Sleep(300 * time.Millisecond) {
		switch err := c.DoHidden(msg.Request{Target: topic.Ref("t"), Handler: handler, Payload: msg.Payload{Body: codec.Append(nil, input)},
			Identity: msg.Identity{IdempotencyKey: fmt.Sprint(s.requests)}}).Err; {
		case err == nil:
			return
		case err.Code == msg.CodeConflict:
			s.refused, s.requests = s.refused+1, s.requests+1
		case !err.Retryable():
			s.world.Fail("%s: %v", handler, err)
		}
	}
}

func (s *simulation) publish(c *world.Client) {
	c.Stays = true
	for n := range simulatedEvents {
		s.call(c, topic.HandlerPublish, &topic.Event{Body: []byte(`""`)})
		if s.published = append(s.published, fmt.Sprint(n)); n%5 == 1 { // again and again, which changes nothing
			s.call(c, topic.HandlerSubscribe, &topic.Subscriber{Name: "url", Subscription: topic.Subscription{Oldest: true, URL: "http://receiver"}})
			s.call(c, topic.HandlerSubscribe, &topic.Subscriber{Name: "handler", Subscription: topic.Subscription{Oldest: true, Target: msg.Ref{Kind: "inbox"}, Handler: "take"}})
		}
	}
}

func (s *simulation) check(state world.State) error {
	var got inbox
	if err := json.Unmarshal(state.Entity("inbox", "t").Root.Body, &got); err != nil {
		return err
	}
	if kept := state.Entity(topic.Kind, "t").Fields.Len("l"); kept != simulatedKept || !slices.Equal(got.IDs, s.published) || !slices.Equal(s.accepted, s.published) {
		return fmt.Errorf("the handler has %v, the URL %v and the topic %d, want %v and %d", got.IDs, s.accepted, kept, s.published, simulatedKept)
	}
	return nil
}

func TestWorlds(t *testing.T) {
	refused, crashes := 0, 0
	for seed := range uint64(fulltest.Count(16, 64)) {
		s := new(simulation)
		newProgram := func(int) program.Program {
			app := newApp().Program()
			return program.Join(app, topic.New(topic.Config{Kinds: app.Describe().Kinds, Prefixes: []string{"http://receiver"}, Transport: s, EventsKept: simulatedKept, EventsMax: 5}))
		}
		c := world.Config{Seed: seed, Rates: fault.All(), Program: newProgram(0), NewProgram: newProgram, Calm: time.Minute, Patience: time.Hour}
		if seed%8 == 7 {
			c.Nodes = 3
		}
		s.world = world.New(c)
		s.world.Go("publisher", s.publish)
		s.world.Eventually("each receiver has each event, in order", s.check)
		r := s.world.Run()
		if r.Violation != "" {
			t.Fatalf("seed %d: %s", seed, r.Violation)
		}
		refused, crashes = refused+s.refused, crashes+r.Crashes
	}
	if refused == 0 || crashes == 0 {
		t.Errorf("got %d refusals and %d crashes, want both", refused, crashes)
	}
}
