//go:build integration

package scenarios

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/feed"
	"github.com/holdfast-io/holdfast/internal/program/post"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// Goal: invariant 4 holds under all faults. Method: a client appends numbers and steers two endpoints that often fail.
// An entry that was posted before it was durable would come again with another id.

const postedEntries = 24

type endpointWorld struct {
	world                    *world.World
	requests, posts, repeats int
	accepted                 map[string][]string // ids, by host
	violation                error
}

func (s *endpointWorld) RoundTrip(r *http.Request) (*http.Response, error) {
	var n int
	json.NewDecoder(r.Body).Decode(&n)
	s.posts++
	switch ids, id := s.accepted[r.Host], r.Header.Get("Webhook-Id"); {
	case n > len(ids) || n < len(ids) && ids[n] != id:
		s.violation = fmt.Errorf("%s got entry %d as %s, after %v", r.Host, n, id, ids)
	case s.posts%7 < 2:
		return &http.Response{StatusCode: http.StatusBadGateway, Body: http.NoBody}, nil
	case n == len(ids):
		s.accepted[r.Host] = append(ids, id)
	default:
		s.repeats++
	}
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

func (s *endpointWorld) call(c *world.Client, handler, input string) {
	for s.requests++; ; c.Sleep(300 * time.Millisecond) {
		switch err := c.DoHidden(msg.Request{Target: feed.Ref("f", "k"), Handler: handler, Payload: msg.Payload{Body: []byte(input)},
			Identity: msg.Identity{IdempotencyKey: fmt.Sprint(s.requests)}}).Err; {
		case err == nil:
			return
		case !err.Retryable():
			s.world.Fail("%s: %v", handler, err)
		}
	}
}

func (s *endpointWorld) write(c *world.Client) {
	c.Stays = true
	s.call(c, feed.HandlerEndpointSet, `{"name":"a","url":"http://a"}`)
	steps := []string{feed.HandlerEndpointSet, feed.HandlerEndpointPause, feed.HandlerEndpointResume}
	for n := range postedEntries {
		s.call(c, steps[n%len(steps)], `{"name":"b","url":"http://b"}`)
		s.call(c, feed.HandlerAppend, fmt.Sprint(n))
	}
}

func (s *endpointWorld) check(world.State) error {
	if len(s.accepted["a"]) != postedEntries || len(s.accepted["b"]) != postedEntries {
		return fmt.Errorf("the endpoints have %v", s.accepted)
	}
	return nil
}

func TestEndpointsInWorlds(t *testing.T) {
	repeats, crashes := 0, 0
	for seed := range uint64(fulltest.Count(24, 128)) {
		s := &endpointWorld{accepted: map[string][]string{}}
		newProgram := func(int) program.Program {
			p := feed.New([]feed.Feed{{Name: "f", Keep: postedEntries, For: 1000 * time.Hour}})
			p.Configure(feed.Config{Sender: post.New(post.Config{Prefixes: post.Prefixes{"http://a", "http://b"}, Transport: s})})
			return p
		}
		c := world.Config{Seed: seed, Rates: fault.All(), Program: newProgram(0), NewProgram: newProgram, Calm: time.Minute, Patience: time.Hour}
		if seed%4 == 3 {
			c.Nodes = 3
		}
		s.world = world.New(c)
		s.world.Go("writer", s.write)
		s.world.Eventually("each endpoint has each entry", s.check)
		r := s.world.Run()
		if r.Violation != "" || s.violation != nil {
			t.Fatalf("seed %d: %s %v", seed, r.Violation, s.violation)
		}
		repeats, crashes = repeats+s.repeats, crashes+r.Crashes
	}
	if repeats == 0 || crashes == 0 {
		t.Errorf("got %d repeats and %d crashes, want both", repeats, crashes)
	}
}
