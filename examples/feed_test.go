//go:build integration

package examples_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/examples/feed/feed"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// TestPostsAreDeliveredOnceAndInOrderThroughCrashes kills the process while it sends posts
// of three topics to a reader, who first follows one topic and then two.
func TestPostsAreDeliveredOnceAndInOrderThroughCrashes(t *testing.T) {
	fulltest.Slow(t, killsProcesses)
	s := start(t, "feed", 1)
	c := s.Client()
	if err := feed.Follow.Submit(c, "ann", "go"); err != nil { // before the subscription begins
		t.Fatal(err)
	}
	if _, err := feed.Subscriptions.Submit(c, "ann", feed.Subscription{Topics: []string{"rust"}}); err != nil {
		t.Fatal(err)
	}
	changeTopics(t, s, c, "rust", "go")
	want := publish(t, s, c, nil, "go")
	changeTopics(t, s, c, "", "go", "zig")
	want = publish(t, s, c, want, "go", "zig")
	checkJournal(t, s)
	if err := feed.Stop.Submit(c, "ann", holdfast.None); err != nil {
		t.Fatal(err)
	}
	state, err := feed.Subscriptions.Result(c, "ann")
	if err != nil || state.Delivered != len(want) {
		t.Errorf("got %+v, %v, want %d delivered", state, err, len(want))
	}
	checkInbox(t, s, c, want)
	if err := feed.Publish.Submit(c, "ann", feed.Post{}); !errors.Is(err, holdfast.ErrConflict) {
		t.Errorf("a post after the end: %v, want %v", err, holdfast.ErrConflict)
	}
}

// changeTopics removes a topic, adds the last wanted one, and waits until the subscription
// has the wanted topics.
func changeTopics(t *testing.T, s *crashtest.Server, c *holdfast.ClientContext, without string, want ...string) {
	t.Helper()
	err := feed.Unfollow.Submit(c, "ann", without)
	if err := errors.Join(err, feed.Follow.Submit(c, "ann", want[len(want)-1])); err != nil {
		t.Fatal(err)
	}
	s.Wait(fmt.Sprint("the topics are ", want), func() bool {
		state, err := feed.State.Call(c, "ann", holdfast.None)
		return err == nil && slices.Equal(state.Topics, want)
	})
}

// publish sends posts, waits until they are delivered, and returns all delivered posts.
func publish(t *testing.T, s *crashtest.Server, c *holdfast.ClientContext, posts []feed.Post, followed ...string) []feed.Post {
	t.Helper()
	const kills, each = 5, 30
	some := func(int) {
		for n := range each {
			p := feed.Post{Topic: []string{"rust", "zig", "go"}[n%3], Text: fmt.Sprint("post ", len(posts))}
			if slices.Contains(followed, p.Topic) {
				posts = append(posts, p)
			}
			if err := feed.Publish.Submit(c, "ann", p); err != nil {
				t.Fatal(err)
			}
		}
	}
	s.Survive(kills, some, "all posts are delivered", func() bool {
		state, err := feed.State.Call(c, "ann", holdfast.None)
		return err == nil && state.Delivered >= len(posts)
	})
	return posts
}

// checkJournal checks that the journal has only the last turn.
func checkJournal(t *testing.T, s *crashtest.Server) {
	t.Helper()
	var history struct{ Entries []json.RawMessage }
	text := s.Get("/v1/workflows/feed/ann/history")
	if err := json.Unmarshal([]byte(text), &history); err != nil || len(history.Entries) != 1 {
		t.Errorf("%d entries, %v, want 1: %s", len(history.Entries), err, text)
	}
}

func checkInbox(t *testing.T, s *crashtest.Server, c *holdfast.ClientContext, want []feed.Post) {
	t.Helper()
	s.Wait("the last post is in the inbox", func() bool {
		inbox, _, err := feed.Inboxes.Inspect(c, "ann")
		return err == nil && len(inbox.Posts) >= len(want)
	})
	if got, err := feed.Read.Call(c, "ann", holdfast.None); err != nil || !slices.Equal(got, want) {
		t.Errorf("the inbox has %v, %v, want %v", got, err, want)
	}
}
