//go:build integration

package nats

// The tests of this file run a whole server with a real nats-server.

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// serve starts a server. Its result repeats a request, which is a method, a path and maybe a body, until the answer
// has a text, and returns that answer. A path without a leading slash is below /v1/.
func (x *trial) serve(changes ...func(*server.Config)) func(request, want string) string {
	boxes := holdfast.NewEntity[int]("box")
	app := holdfast.NewApp("shop",
		holdfast.NewUpdate[int, holdfast.Void](boxes, "put").Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[int], n int) error {
			ctx.State = n
			return nil
		})),
		holdfast.NewUpdate[struct{ Amount int }, holdfast.Void](boxes, "add").Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[int], p struct{ Amount int }) error {
			ctx.State += p.Amount
			return nil
		})),
		holdfast.Index(boxes, holdfast.NewView[int, int]("all"), 1, func(key string, n int, rows *holdfast.Rows[int, int]) { rows.Add(key, 0, n) }))
	config := server.Config{App: app, DataDir: x.t.TempDir(), Partitions: 2, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
		Brokers: []string{"main=nats://" + x.address + "?fence=true"}, Drivers: map[string]broker.Driver{"nats": Open}}
	for _, change := range changes {
		change(&config)
	}
	s, err := server.New(config)
	check(x.t, err)
	livetest.Serve(x.t, s)
	return func(request, want string) (got string) {
		x.t.Helper()
		parts := append(strings.SplitN(request, " ", 3), "")
		if !strings.HasPrefix(parts[1], "/") {
			parts[1] = "/v1/" + parts[1]
		}
		if !livetest.Wait(func() bool {
			q, err := http.NewRequestWithContext(x.ctx, parts[0], "http://"+s.Addr()+parts[1], strings.NewReader(parts[2]))
			check(x.t, err)
			response, err := http.DefaultClient.Do(q)
			check(x.t, err)
			defer response.Body.Close()
			body, err := io.ReadAll(response.Body)
			got = string(body)
			return err == nil && response.StatusCode/100 == 2 && strings.Contains(got, want)
		}) {
			x.t.Fatalf("%s: got %s, want %s", request, got, want)
		}
		return got
	}
}

func TestSinkSkipsOnlyTheRefusedEventOfABatch(t *testing.T) {
	x := newTrial(t, jetstream.StreamConfig{MaxMsgSize: 1000}, "")
	await := x.serve()
	_, err := x.js.CreateStream(x.ctx, jetstream.StreamConfig{Name: "in", Subjects: []string{"in.*"}})
	check(t, err)
	for n, value := range []string{"a", "b", strings.Repeat("x", 2000), "c"} {
		_, err := x.js.Publish(x.ctx, fmt.Sprint("in.", n), []byte(value))
		check(t, err)
	}
	await(`PUT sources/in {"from":"main/in","to":"topic/t"}`, "")
	await("GET sources/in", `"taken":4`)
	await(`PUT sinks/out {"from":"topic/t","to":"main/s.a"}`, "")
	await("GET sinks/out", "refuses event 2")
	x.wantValues("a b")
	await("POST sinks/out/skip", "")
	await("GET sinks/out", `"lag":0`)
	x.wantValues("a b c")
	if got := await("GET dead-letters", "refuses event 2"); strings.Count(got, `"keyless"`) != 1 {
		t.Errorf("got %s, want one dead letter", got)
	}
}

func TestURLGetsNoMessageBeforeItsRetryAfter(t *testing.T) {
	x, times := newTrial(t, jetstream.StreamConfig{}, ""), make(chan time.Time, 100)
	var first sync.Once
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		times <- time.Now()
		first.Do(func() {
			w.Header().Set("Retry-After", "2")
			w.WriteHeader(http.StatusTooManyRequests)
		})
	}))
	defer receiver.Close()
	await := x.serve()
	await(`PUT topics/t/subscriptions/url {"url":"`+receiver.URL+`"}`, "")
	await(`PUT sources/in {"from":"main/s","to":"topic/t"}`, "")
	x.add(1, "a")
	livetest.Eventually(t, "a second request", func() bool { return len(times) >= 2 })
	refused := <-times
	if pause := (<-times).Sub(refused); pause.Round(time.Second) < 2*time.Second {
		t.Errorf("got the second request after %v, want 2s or more", pause)
	}
}

func TestViewSinkPassesAStrangerAndPausesAtALaterIncarnation(t *testing.T) {
	x := newTrial(t, jetstream.StreamConfig{}, "")
	await := x.serve()
	await(`PUT sinks/rows {"from":"view/all","to":"main/s.a"}`, "")
	for _, state := range []string{"1", "2"} {
		await("POST entities/box/a/put "+state, "")
		await("GET sinks/rows", `"lag":0`)
		x.add(1, "stranger")
	}
	later := x.fenced("rows/s.a", "")
	check(t, x.writeWords(later, fmt.Sprint("view ", time.Now().UnixNano())))
	await("POST entities/box/a/put 3", "")
	await("GET sinks/rows", "paused, because sink rows has written later")
	if end := x.bounds(time.Time{}).End[0]; end != later.last+1 {
		t.Errorf("the stream ends at %d, want no message behind %d", end, later.last)
	}
	await("POST sinks/rows/resume", "")
	await("GET sinks/rows", `"lag":0`)
}
