//go:build integration

package scenarios

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/program/topic"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

type inbox struct{ IDs []string }

var (
	inboxes = holdfast.NewEntityIn[inbox](holdfast.NewAffinity[string]("mail"), "inbox")
	take    = holdfast.NewUpdate[string, holdfast.Void](inboxes, "take")
)

func newApp() *holdfast.App {
	return holdfast.NewApp("mail", take.Handle(func(ctx *holdfast.UpdateContext[inbox], _ string) (holdfast.Void, error) {
		ctx.State.IDs = append(ctx.State.IDs, ctx.Header("ce-id"))
		return holdfast.Void{}, nil
	}), keeperApp)
}

type rig struct {
	t    *testing.T
	url  string
	stop func()
}

func newRig(t *testing.T, allowed ...string) *rig {
	t.Parallel()
	return startRig(t, newApp(), t.TempDir(), allowed)
}

func startRig(t *testing.T, app *holdfast.App, dir string, allowed []string) *rig {
	r := &rig{t: t}
	s, err := server.New(server.Config{App: app, AllowedURLs: allowed, DataDir: dir, Partitions: 4, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	stop := livetest.Serve(t, s)
	r.stop = func() { _ = stop() }
	r.url = "http://" + s.Addr() + "/v1/"
	return r
}

// do returns the status and the body of an answer. Headers are names and values.
func (r *rig) do(line, body string, headers ...string) string {
	method, path, _ := strings.Cut(line, " ")
	request, _ := http.NewRequest(method, r.url+path, strings.NewReader(body))
	for request.Close = true; len(headers) > 0; headers = headers[2:] {
		request.Header.Set(headers[0], headers[1])
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		r.t.Fatal(err)
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return fmt.Sprintf("%d %s", response.StatusCode, text)
}

func (r *rig) want(want, line, body string, headers ...string) {
	r.t.Helper()
	if got := r.do(line, body, headers...); !strings.Contains(got, want) {
		r.t.Errorf("%s: got %.500s, want %s in it", line, got, want)
	}
}

func (r *rig) await(want, path string) {
	r.t.Helper()
	livetest.Eventually(r.t, path+" has "+want, func() bool { return strings.Contains(r.do("GET "+path, ""), want) })
}

func binary(id string, more ...string) []string {
	return append([]string{"Content-Type", "text/plain", "ce-specversion", "1.0", "ce-source", "s", "ce-type", "t", "ce-id", id}, more...)
}

func structured(id, more string) string {
	return `{"specversion":"1.0","source":"s","type":"t","id":"` + id + `",` + more + `}`
}

func TestHandlerGetsEventsOfAllModes(t *testing.T) {
	r := newRig(t)
	r.want("204", "POST topics/t", "early", binary("0")...)
	r.want("204", "PUT topics/t/subscriptions/each", `{"kind":"inbox","handler":"take"}`)
	for range 2 {
		r.want("204", "POST topics/t", "hi", binary("1", "ce-subject", "ann", "Idempotency-Key", "k")...)
	}
	r.want("204", "POST topics/t", structured("2", `"data":{"no":"string"}`), "Content-Type", topic.TypeStructured)
	r.want("204", "POST topics/t", "["+structured("3", `"subject":"ann","data":"x"`)+","+structured("4", `"data_base64":"/w=="`)+"]", "Content-Type", topic.TypeBatch)
	r.await(`["1","3"]`, "entities/inbox/ann")
	r.await(`["4"]`, "entities/inbox/t")
	r.await(`"handler":"take","input":{"no":"string"}`, "dead-letters")
	r.want(`{"events":[{"data_base64":"/w==","id":"4","source":"s","specversion":"1.0","type":"t"}],"next":5}`, "GET topics/t/events?from=4", "")
	r.want("204", "DELETE topics/t/subscriptions/each", "")
	r.want("204", "DELETE topics/t", "")
	r.want("404", "GET topics/t", "")
}

func TestReplayMayBeLargerThanARecord(t *testing.T) {
	fulltest.Slow(t, "sends events of the largest size")
	r := newRig(t)
	for n := range 9 {
		r.want("204", "POST topics/t", strings.Repeat("x", topic.BatchBytesMax), binary(fmt.Sprint(n))...)
	}
	r.want("204", "PUT topics/t/subscriptions/all?from=0", `{"kind":"inbox","key":"all","handler":"take"}`)
	r.await(`["0","1","2","3","4","5","6","7","8"]`, "entities/inbox/all")
}

func TestURLGetsAnEventUntilItIsSkipped(t *testing.T) {
	var got sync.Map
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if got.Store(r.Header.Get("ce-id"), r.Header.Get("ce-subject")+" "+string(body)); string(body) == "bad" {
			http.Redirect(w, r, "/login", http.StatusFound)
		}
	}))
	defer receiver.Close()
	r, to := newRig(t), `{"url":"`+strings.Replace(receiver.URL, "//", "//user:secret@", 1)+`"}`
	r.want("204", "PUT topics/t/subscriptions/hook", to)
	r.want("204", "POST topics/t", "bad", binary("0")...)
	r.want("204", "POST topics/t", "good", binary("1", "ce-subject", "%C3%A4%20b")...)
	r.await("status 302", "topics/t")
	r.want(`"url":"http://127.0.0.1:`, "GET topics/t", "") // without its login
	if _, ok := got.Load("1"); ok {
		t.Error("the second event has overtaken the first")
	}
	r.want("204", "PUT topics/t/subscriptions/hook?from=1", to)
	r.await(`"next":2}]`, "topics/t")
	if text, _ := got.Load("1"); text != "%C3%A4%20b good" {
		t.Errorf("got %q, want the escaped subject and the data", text)
	}
}

func TestPrefixesReplaceTheLoopbackDefault(t *testing.T) {
	r := newRig(t, "https://hooks.example/shop")
	r.want("204", "PUT topics/t/subscriptions/s", `{"url":"https://hooks.example/shop/1"}`)
	r.want("--allow-url", "PUT topics/t/subscriptions/s", `{"url":"http://127.0.0.1:1"}`)
}

func TestInvalidRequestsAreExplained(t *testing.T) {
	r := newRig(t)
	r.want("set the header ce-specversion", "POST topics/t", "{}")
	r.want("want 1.0", "POST topics/t", "", binary("1", "ce-specversion", "0.3")...)
	r.want("invalid attribute", "POST topics/t", "", binary("1", "ce-a-b", "c")...)
	r.want("event 1 of the batch", "POST topics/t", "["+structured("1", `"n":1`)+",{}]", "Content-Type", topic.TypeBatch)
	r.want("malformed batch", "POST topics/t", "null", "Content-Type", topic.TypeBatch)
	r.want("subject is 7: want a string", "POST topics/t", structured("1", `"subject":7`), "Content-Type", topic.TypeStructured)
	r.want("413", "POST topics/t", strings.Repeat("x", topic.BatchBytesMax+1), binary("1")...)
	r.want("invalid receiver", "PUT topics/t/subscriptions/s", `{"url":"http://a","kind":"inbox"}`)
	r.want("invalid url", "PUT topics/t/subscriptions/s", `{"url":"file:///a"}`)
	r.want("no update", "PUT topics/t/subscriptions/s", `{"kind":"\\kar-topic","handler":"delete"}`)
	r.want("start at 0", "PUT topics/t/subscriptions/s?from=7", `{"url":"http://localhost"}`)
	r.want("--allow-url", "PUT topics/t/subscriptions/s", `{"url":"http://169.254.169.254/"}`)
	r.want("no subscription", "DELETE topics/t/subscriptions/s", "")
	r.want("405", "PUT topics/t", "")
	r.want("404", "GET topics/t/events/1", "")
	r.want(`"error"`, "POST entities/%5Ckar-topic/t/create", "")
	r.want("no topic", "GET topics/t", "")
}

func TestSubscriptionWaitsForAHandlerThatWasRemoved(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	r := startRig(t, newApp(), dir, nil)
	r.want("204", "PUT topics/t/subscriptions/removed", `{"kind":"inbox","handler":"take"}`)
	r.want("204", "PUT topics/t/subscriptions/served", `{"kind":"keeper","handler":"text"}`)
	r.stop()

	r = startRig(t, keeperApp, dir, nil)
	for _, id := range []string{"1", "2"} {
		if got := r.do("POST topics/t", "x", binary(id)...); !strings.HasPrefix(got, "204") {
			t.Fatalf("publish: got %s, want 204", got)
		}
	}
	r.await(`"2":"x"`, "entities/keeper/t")
	r.want("the program has no handler take of inbox", "GET topics/t", "")
	r.stop()

	r = startRig(t, newApp(), dir, nil)
	r.await(`["1","2"]`, "entities/inbox/t")
	r.want(`"dead_letters":[]`, "GET dead-letters", "")
}
