//go:build integration

package scenarios

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/feed"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// Goal: after a good position a reader gets each entry once and in order, or a reset, and no entry before it is
// durable. Method: a writer appends 0, 1, 2… to a short feed under all faults, and deletes it now and then. Fast and
// slow listeners note their pages. An append that a crash has undone gets another id when it is repeated, so each id
// that was shown must be one that the writer got.

const readerEntries, readerDeleteEvery = 36, 6

type readerWorld struct {
	world  *world.World
	ids    []string // by value
	pages  []feed.Page
	resets int
}

func (s *readerWorld) do(c *world.Client, r msg.Request) msg.Reply {
	for r.Target = feed.Ref("inbox", "ada"); ; c.Sleep(300 * time.Millisecond) {
		reply := c.DoHidden(r)
		if reply.Err == nil {
			return reply
		}
		if !reply.Err.Retryable() {
			s.world.Fail("%v %s: %v", r.Operation, r.Handler, reply.Err)
		}
	}
}

func (s *readerWorld) decode(reply msg.Reply, into any) {
	if err := json.Unmarshal(reply.Payload.Body, into); err != nil {
		s.world.Fail("%v", err)
	}
}

func (s *readerWorld) write(c *world.Client) {
	c.Stays = true
	for n := range readerEntries {
		if n%readerDeleteEvery == 0 {
			s.do(c, msg.Request{Handler: feed.HandlerDelete, Identity: msg.Identity{IdempotencyKey: fmt.Sprint("delete", n)}})
			c.Sleep(50 * time.Millisecond)
		}
		var added feed.Entry
		s.decode(s.do(c, msg.Request{Handler: feed.HandlerAppend, Payload: msg.Payload{Body: fmt.Append(nil, n)}, Identity: msg.Identity{IdempotencyKey: fmt.Sprint(n)}}), &added)
		s.ids = append(s.ids, added.ID)
		c.Sleep(100 * time.Millisecond)
	}
}

// listen ends with the last entry, so a lost wake-up is a client that never ends.
func (s *readerWorld) listen(c *world.Client, pause time.Duration) {
	c.Stays = true
	for after := "0"; ; c.Sleep(pause) {
		var page feed.Page
		query := msg.Payload{Body: fmt.Appendf(nil, `{"after":%q,"limit":2}`, after)}
		s.decode(s.do(c, msg.Request{Handler: feed.HandlerRead, Payload: query}), &page)
		if page.Reset == (page.After == after) {
			s.world.Fail("got %+v after %s, want a reset exactly if the position is another", page, after)
		}
		if page.Next == "0" && page.Version != 0 {
			s.world.Fail("got version %d of a deleted key, want 0 as a watcher gets: a listener would never wait", page.Version)
		}
		if page.Reset {
			s.resets++
		}
		s.pages, after = append(s.pages, page), page.Next
		if n := len(page.Entries); n > 0 && string(page.Entries[n-1].Value) == fmt.Sprint(readerEntries-1) {
			return
		}
		if page.More || pause == time.Millisecond && len(s.pages) < 1000 { // one polls, to read between an append and its sync
			continue
		}
		if reply := s.do(c, msg.Request{Operation: msg.OperationWatch, Bare: true, Wait: true, Version: page.Version}); reply.State != nil || reply.Version == page.Version {
			s.world.Fail("got %+v, want only a version other than %d", reply, page.Version)
		}
	}
}

func (s *readerWorld) check(world.State) error {
	for _, page := range s.pages {
		before := page.After
		for _, e := range page.Entries {
			n, want := slices.Index(s.ids, e.ID), "0"
			if string(e.Value) != fmt.Sprint(n) {
				return fmt.Errorf("got %s as %s, want only durable entries: %v", e.Value, e.ID, s.ids)
			}
			if n%readerDeleteEvery > 0 {
				want = s.ids[n-1]
			}
			if before != want {
				return fmt.Errorf("got %s after %s, want the next entry or a reset: %v", e.ID, before, s.ids)
			}
			before = e.ID
		}
	}
	return nil
}

func runReaderWorld(seed uint64) (*readerWorld, world.Result) {
	newProgram := func(int) program.Program {
		return feed.New([]feed.Feed{{Name: "inbox", Keep: 4, For: 1000 * time.Hour}})
	}
	c := world.Config{Seed: seed, Rates: fault.All(), Program: newProgram(0), NewProgram: newProgram, Calm: time.Minute}
	if seed%4 == 3 {
		c.Nodes = 3
	}
	s := &readerWorld{world: world.New(c)}
	s.world.Go("writer", s.write)
	for _, pause := range []time.Duration{0, time.Millisecond, 700 * time.Millisecond, 3 * time.Second} {
		s.world.Go(fmt.Sprint("listener ", pause), func(c *world.Client) { s.listen(c, pause) })
	}
	s.world.Finally("each page continues its position", s.check)
	return s, s.world.Run()
}

func TestListenersInWorlds(t *testing.T) {
	resets, crashes := 0, 0
	for seed := range uint64(fulltest.Count(12, 64)) {
		s, r := runReaderWorld(seed)
		if r.Violation != "" {
			t.Fatalf("seed %d: %s", seed, r.Violation)
		}
		resets, crashes = resets+s.resets, crashes+r.Crashes
	}
	if resets == 0 || crashes == 0 {
		t.Errorf("got %d resets and %d crashes, want both", resets, crashes)
	}
}
