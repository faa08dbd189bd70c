//go:build integration

package server

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/inventory"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: the check, the overview, the list of kinds and the log show the data of hidden kinds.

type (
	noteWithText struct{ Text string }
	noteWithBody struct{ Body string }
)

func feedApp[T any](f holdfast.Feed[T]) *holdfast.App {
	return holdfast.NewApp("notes", f.Options(holdfast.FeedOptions{}))
}

const (
	noteReceiver = "http://127.0.0.1:1/hook" // gets no post: its endpoints begin at the end
	noteSecret   = "whsec_c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0"
)

// serveNotes starts a server whose feed "events" has an entry and two endpoints at the key k, and only an entry at the key plain.
func serveNotes(t *testing.T) (*runningServer, Config) {
	events := holdfast.NewFeed[noteWithText]("events")
	config := Config{DataDir: t.TempDir(), Partitions: 2, App: feedApp(events), AllowedEndpoints: []string{noteReceiver}}
	s := startServer(t, config).waitReady()
	m := marking{c: s.Client().With(t.Context()), fatalf: t.Fatalf}
	m.want(nil, errorOnly(events.Submit(m.c, "k", noteWithText{"hello"})), errorOnly(events.Submit(m.c, "plain", noteWithText{})))
	for _, name := range []string{"a", "b"} {
		m.want(nil, events.SetEndpoint(m.c, "k", holdfast.Endpoint{Name: name, URL: noteReceiver, Secret: noteSecret}))
	}
	return s, config
}

func TestCheckReadsTheEntriesOfFeeds(t *testing.T) {
	s, config := serveNotes(t)
	renamed := holdfast.NewFeed[noteWithBody]("events")
	check := func(where ...string) {
		found := checked(t, feedApp(renamed), 1, where...)
		if len(found) != 1 || found[0].Feed != "events" || found[0].ID != "k" || found[0].Field != "Text" || !strings.Contains(found[0].Problem, `Feed.Drops("Text")`) {
			t.Errorf("%v: got %+v, want the field Text of feed events", where, found)
		}
		wantFindings(t, checked(t, feedApp(holdfast.NewFeed[int]("events")), 1, where...), "k: an entry cannot be read", "plain: an entry cannot be read")
		wantFindings(t, checked(t, feedApp(renamed.Drops("Text")), 0, where...))
		wantFindings(t, checked(t, config.App, 0, where...))
	}
	check("--server", s.Addr())
	endAll(t, s)
	check("--data", config.DataDir)
}

func TestCheckReadsAnAppendOnItsWay(t *testing.T) {
	p := engine.New(engine.Config{Partitions: 2})
	sent := &msg.Message{ID: msg.MessageID{Destination: 1, Number: 1}, Kind: msg.MessageSend,
		Target: msg.Ref{Kind: msg.FeedKindPrefix + "events", Key: "k"}, Handler: msg.FeedAppendHandler, Payload: msg.Payload{Body: []byte(`{"Text":"hello"}`)}}
	if err := p.Apply(&msg.Record{Index: 1, Outbox: []*msg.Message{sent}}); err != nil {
		t.Fatal(err)
	}
	wantFindings(t, checkedPartition(t, feedApp(holdfast.NewFeed[noteWithBody]("events")), p), "k: a sent message for feed-events append would lose a field")
}

func TestInventoryHasNoSecretOfAnEndpoint(t *testing.T) {
	s, _ := serveNotes(t)
	key := msg.Ref{Kind: msg.FeedKindPrefix + "events", Key: "k"}
	var all []byte
	for _, from := range []inventory.Cursor{{Part: inventory.PartState}, {Part: inventory.PartField, Ref: key, Field: "e"}, {Part: inventory.PartField, Ref: key, Field: msg.FeedEntriesField}} {
		for _, partition := range []string{"0", "1"} {
			_, text := s.ask("GET", inventory.Path+"?partition="+partition+"&after="+base64.RawURLEncoding.EncodeToString(codec.Append(nil, &from)), "")
			var page struct{ Page []byte }
			if err := json.Unmarshal([]byte(text), &page); err != nil {
				t.Fatal(err)
			}
			all = append(all, page.Page...)
		}
	}
	if !bytes.Contains(all, []byte("hello")) || bytes.Contains(all, []byte(noteSecret)) || bytes.Contains(all, []byte(noteReceiver)) {
		t.Errorf("got %q, want the entry, and neither secret nor URL", all)
	}
	endAll(t, s)
}

func TestOverviewAndLogCountTheEndpointsThatARestoreHasHalted(t *testing.T) {
	const counted = `"endpoints_restored":{"events":2}`
	restored := func() Config {
		s, config := serveNotes(t)
		endAll(t, s)
		if err := os.WriteFile(filepath.Join(config.DataDir, "RESTORED"), []byte(time.Now().UTC().Format(time.RFC3339Nano)), 0o600); err != nil {
			t.Fatal(err)
		}
		return config
	}
	var log livetest.Buffer
	config := restored()
	config.Logger = slog.New(slog.NewTextHandler(&log, nil))
	s := startServer(t, config).waitReady()
	livetest.Eventually(t, "the line in the log", func() bool {
		return strings.Contains(log.String(), `feed=events endpoints=2 command="holdfast feed endpoint resume events --state restored"`)
	})
	s.answerWith("overview", counted)
	s.says("GET", "/ui/stuck", "", 200, "2 endpoints that a restore has halted")
	s.awaitRestoredGauge(2)
	s.says("POST", "/v1/feeds/events/k/endpoints/a/resume", "", 200, "active")
	s.answerWith("overview", `"endpoints_restored":{"events":1}`)
	s.awaitRestoredGauge(1)
	endAll(t, s)

	noted, long := filepath.Join(config.DataDir, notedName), time.Unix(1e9, 0)
	if err := os.Chtimes(noted, long, long); err != nil {
		t.Fatal(err)
	}
	s = startServer(t, config).waitReady()
	livetest.Eventually(t, "the line of the second start", func() bool { return strings.Contains(log.String(), "feed=events endpoints=1") })
	if file, err := os.Stat(noted); err != nil || !file.ModTime().Equal(long) {
		t.Errorf("the second start has passed over the keys again, or the file is gone: %v", err)
	}
	endAll(t, s)

	config = restored()
	config.DataDir = movedDirectory(t, config.DataDir, 2)
	s = startServer(t, config).waitReady()
	s.answerWith("overview", counted)
	s.awaitRestoredGauge(2)
	endAll(t, s)
}

func (r *runningServer) awaitRestoredGauge(count int) {
	r.t.Helper()
	line := fmt.Sprintf("holdfast_feed_restored_endpoints{feed=%q} %d\n", "events", count)
	livetest.Eventually(r.t, line, func() bool {
		_, metrics := r.ask("GET", "/metrics", "")
		return strings.Contains(metrics, line)
	})
}

func TestOverviewAndKindsShowAFeedWithoutCode(t *testing.T) {
	s, config := serveNotes(t)
	endAll(t, s)
	config.App = feedApp(holdfast.NewFeed[noteWithText]("news"))
	s = startServer(t, config).waitReady()
	if all := s.overview().Troubles; len(all) != 1 || all[0].Type != "no_code" || all[0].Kind != "feed-events" || all[0].Count != 2 || !strings.Contains(all[0].Error.Message, "holdfast feed delete") {
		t.Errorf("got the troubles %+v, want the feed with its remedy", all)
	}
	s.answerWith("kinds", `"name":"feed-events","form":"unknown"`)
	s.says("GET", "/ui/", "", 200, "feed events has no code")
	s.says("POST", "/v1/erase/feed-events/k", "", 200, `"found":true`)
	s.says("POST", "/v1/erase/schedule/k", "", 404, "holdfast schedules delete")
	endAll(t, s)
}
