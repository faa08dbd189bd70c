//go:build integration

package server

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: the handle of a feed works the same on each connection, and across deployments.

var (
	memos    = holdfast.NewFeed[int]("memos")
	memoText = holdfast.NewFeed[string]("memos") // of another version
	jotMemo  = holdfast.NewUpdate[int, int](holdfast.NewEntity[int]("pad"), "jot")
	memoRun  = holdfast.NewWorkflow[int, string]("memo")
	fileMemo = holdfast.NewActivity[int, string]("file")
)

func memoApp(feed ...holdfast.Part) *holdfast.App {
	return holdfast.NewApp("memos", holdfast.Parts(feed),
		jotMemo.Handle(func(ctx *holdfast.UpdateContext[int], n int) (int, error) { memos.Append(ctx, "ada", n); return n, nil }),
		memoRun.Handle(func(ctx *holdfast.WorkflowContext, n int) (string, error) {
			memos.Append(ctx, "ada", n)
			return fileMemo.Call(ctx, n)
		}),
		fileMemo.Handle(func(ctx context.Context, n int) (string, error) {
			return memos.Submit(holdfast.ClientFrom(ctx), "filed", n)
		}, holdfast.Pool("clerks")))
}

// followMemos returns a function that checks the next item of a follower. A value of 0 stands for a reset.
func followMemos(t *testing.T, c *holdfast.ClientContext, key, after string) func(value int, problem string) (id string) {
	next, stop := iter.Pull2(memos.Follow(c, key, after))
	t.Cleanup(stop)
	return func(value int, problem string) string {
		t.Helper()
		e, err, _ := next()
		if e.Value != value || (err == nil) != (problem == "") || err != nil && !strings.Contains(err.Error(), problem) || e.Reset != (value == 0 && err == nil) {
			t.Fatalf("got %+v and %v, want %d and %q", e, err, value, problem)
		}
		return e.ID
	}
}

func TestFeedIsTheSameOnEachConnection(t *testing.T) {
	var posts atomic.Int64
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { posts.Add(1) }))
	defer receiver.Close()
	config, texts, ticks := memoryConfig(t), holdfast.NewFeed[string]("texts"), holdfast.NewFeed[holdfast.Void]("ticks")
	config.App = memoApp(memos.Options(holdfast.FeedOptions{Keep: 2}), texts.Options(holdfast.FeedOptions{}), ticks.Options(holdfast.FeedOptions{}))
	config.AllowedEndpoints = []string{receiver.URL + "/"}
	s := startServer(t, config).waitReady()
	defer endAll(t, s)
	for key, conn := range map[string]*holdfast.Client{"in process": s.Client(), "dial/ü": s.dialed(t), "http?": dial(t, "http://"+s.Addr(), client.OnlyHTTP())} {
		t.Run(key, func(t *testing.T) {
			c, want := conn.With(newPress(t).client(s)), (&marking{fatalf: t.Fatalf}).want
			want(holdfast.ErrNotFound, errorOnly(holdfast.NewFeed[int]("none").Submit(c, key, 1)), memos.RemoveEndpoint(c, key, "none"), holdfast.NewFeed[int]("none").Erase(c, key))
			want(holdfast.ErrInvalidArgument, errorOnly(memoText.Submit(c, key, "a")), errorOnly(memos.Submit(c, "", 1)), memos.SetEndpoint(c, key, holdfast.Endpoint{}))
			want(holdfast.ErrTooLarge, errorOnly(texts.Submit(c, key, strings.Repeat("x", 64<<10))))
			if _, err := memos.Submit(c, "..", 1); err == nil || strings.Count(err.Error(), "invalid_argument") != 1 {
				t.Errorf("got %v, want invalid_argument once", err)
			}
			followMemos(t, c, key, "x")(0, "malformed id")
			first, err := memos.Submit(c, key, 1, holdfast.IdempotencyKey("once"))
			want(nil, err, errorOnly(memos.Submit(c, key, 1, holdfast.IdempotencyKey("once"))), errorOnly(ticks.Submit(c, key, holdfast.None)))
			next, late := followMemos(t, c, key, ""), make(chan error, 1)
			if id := next(1, ""); id != first {
				t.Errorf("got the id %s, want %s", id, first)
			}
			go func() { late <- errorOnly(memos.Submit(c, key, 2)) }()
			next(2, "")
			want(nil, <-late, errorOnly(memos.Submit(c, key, 3)), errorOnly(memos.Submit(c, key, 4)), errorOnly(memos.Submit(c, key, 5)))
			for _, value := range []int{0, 4, 5} {
				next(value, "")
			}
			posts.Store(0)
			want(nil, memos.SetEndpoint(c, key, holdfast.Endpoint{URL: receiver.URL + "/", Secret: "whsec_" + strings.Repeat("A", 32)}), memos.ReplayEndpoint(c, key, "", ""))
			livetest.Eventually(t, "both deliveries", func() bool {
				list, _ := memos.Endpoints(c, key)
				return len(list) == 1 && list[0].Name == "default" && list[0].Lag == 0 && posts.Load() >= 2
			})
			want(nil, memos.RemoveEndpoint(c, key, ""), memos.Delete(c, key))
			next(0, "")
		})
	}
}

func TestFollowerPassesAnEntryOfAnotherTypeAndEndsWithItsServer(t *testing.T) {
	want := (&marking{fatalf: t.Fatalf}).want
	s := startServer(t, Config{DataDir: t.TempDir(), App: memoApp(memoText.Options(holdfast.FeedOptions{})), Partitions: 1}).waitReady()
	bad, err := memoText.Submit(newPress(t).client(s), "ada", "old")
	s = s.deploy(t, memoApp(memos.Options(holdfast.FeedOptions{})))
	c := newPress(t).client(s)
	want(nil, err, errorOnly(memos.Submit(c, "ada", 1)))
	next := followMemos(t, c, "ada", "")
	if id := next(0, "decode entry"); id != bad {
		t.Errorf("got the id %q, want %s", id, bad)
	}
	next(1, "")
	endAll(t, s)
	next(0, "unavailable")
}

func TestAppendWaitsUntilItsFeedIsBound(t *testing.T) {
	s := startServer(t, Config{DataDir: t.TempDir(), App: memoApp(holdfast.Version("1")), Partitions: 1}).waitReady()
	if _, err := jotMemo.Call(newPress(t).client(s), "a", 1); err == nil || !strings.Contains(err.Error(), "feed memos is not bound") {
		t.Errorf("got %v, want the unbound feed", err)
	}
	s.does("POST workflows/memo/a 2")
	s.answerWith("workflows/memo/a", "feed memos is not bound")
	s = s.deploy(t, memoApp(memos.Options(holdfast.FeedOptions{})))
	defer endAll(t, s)
	c, ended := newPress(t).client(s), make(chan error)
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		ended <- Work(ctx, WorkConfig{App: s.config.App, Pool: "clerks", Server: "http://" + s.Addr(), Logger: slog.New(slog.DiscardHandler)})
	}()
	id, err := memoRun.Result(c, "a")
	cancel()
	if err = errors.Join(err, <-ended); err != nil || followMemos(t, c, "filed", "")(2, "") != id {
		t.Errorf("got %q and %v, want the id of the worker's entry", id, err)
	}
	followMemos(t, c, "ada", "")(2, "")
	s.answerWith("workflows/memo/a/steps", `{"kind":"feed-memos","key":"ada"}`)
}

func TestRemoteFollowerContinuesAfterARestartOfItsServer(t *testing.T) {
	want := (&marking{fatalf: t.Fatalf}).want
	config := Config{DataDir: t.TempDir(), App: memoApp(memos.Options(holdfast.FeedOptions{})), Partitions: 1}
	s := startServer(t, config).waitReady()
	address, seen := s.Addr(), make(chan string, 8)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	for _, conn := range []*holdfast.Client{s.dialed(t), dial(t, "http://"+address, client.OnlyHTTP())} {
		go func() {
			for e, err := range memos.Follow(conn.With(ctx), "ada", "") {
				seen <- fmt.Sprint(e.Value, e.Reset, err)
			}
		}()
	}
	submit := func(n int) { want(nil, errorOnly(memos.Submit(newPress(t).client(s), "ada", n))) }
	expect := func(n int) {
		for range 2 {
			if got := <-seen; got != fmt.Sprint(n, false, nil) {
				t.Fatalf("got %s, want %d without a reset or an error", got, n)
			}
		}
	}
	submit(1)
	expect(1)
	s = s.deploy(t, config.App) // at another address, so the followers miss the append
	submit(2)
	endAll(t, s)
	s = startServer(t, config, func(s *Server) { s.config.Listen = address }).waitReady()
	defer endAll(t, s)
	expect(2)
	submit(3)
	expect(3)
}

// forgetfulConn answers its second request as a node that lacks the feed.
type forgetfulConn struct {
	client.Conn
	requests int
}

func (c *forgetfulConn) Invoke(ctx context.Context, r client.Request) (client.Reply, error) {
	if c.requests++; c.requests == 2 {
		r.Kind = "none"
	}
	return c.Conn.Invoke(ctx, r)
}

func TestFollowerOutlastsANodeWithoutItsFeed(t *testing.T) {
	want := (&marking{fatalf: t.Fatalf}).want
	config := memoryConfig(t)
	config.App = memoApp(memos.Options(holdfast.FeedOptions{}))
	s := startServer(t, config).waitReady()
	defer endAll(t, s)
	next := followMemos(t, holdfast.NewClient(&forgetfulConn{Conn: s.conn}).With(t.Context()), "ada", "")
	for n := 1; n <= 2; n++ {
		want(nil, errorOnly(memos.Submit(newPress(t).client(s), "ada", n)))
		next(n, "")
	}
	followMemos(t, holdfast.NewClient(&forgetfulConn{s.conn, 1}).With(t.Context()), "ada", "")(0, "unknown feed")
}
