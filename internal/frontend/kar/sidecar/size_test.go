//go:build integration

package sidecar_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/kar"
	"github.com/holdfast-io/holdfast/internal/frontend/remote/worker"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: no size that a sidecar accepts stops an actor, or leaves a caller without an answer. Method: a real
// server, and values that each fit a limit, but meet in one record.

// quoted returns a JSON string with a number of bytes.
func quoted(bytes int) string { return `"` + strings.Repeat("x", bytes-2) + `"` }

// keeper is an application whose method keep stores its arguments, and counts.
func keeper(before func()) *app {
	return &app{methods: map[string]method{
		"add": func(c *call) any { return c.add("n") },
		"keep": func(c *call) any {
			before()
			c.set("kept", string(c.body))
			return c.add("n")
		},
	}}
}

// keepTwice makes the end of one keep start another, and returns when both are accepted.
func keepTwice(r *rig, bytes int) *process {
	queued := make(chan struct{})
	p := r.join(keeper(func() { <-queued }), patient)
	defer close(queued)
	for range 2 {
		want(r.t, p.invoke("x", "keep", quoted(bytes), "Pragma: async"), 202, "text/plain", "OK")
	}
	return p
}

// wantStatus compares the status and a part of a body that may be too long to print.
func wantStatus(t *testing.T, got response, status int, part string) {
	t.Helper()
	if got.status != status || !strings.Contains(got.body, part) {
		t.Errorf("got %d with %d bytes, %.200q; want %d with %.200q", got.status, len(got.body), got.body, status, part)
	}
}

func TestLargeMethodEndsWhileALargeInvocationWaits(t *testing.T) {
	t.Parallel()
	p := keepTwice(newRig(t, server.KARConfig{}), 4_500_000)
	want(t, p.invoke("x", "add", "[]"), 200, actorJSON, value(3))
}

// narrowed is a frontend whose actors have the records of release 0.8.0.
type narrowed struct{ server.Frontend }

func (f narrowed) Program() program.Program { return narrowedProgram{f.Frontend.Program()} }

type narrowedProgram struct{ program.Program }

func (p narrowedProgram) Describe() program.Description {
	d := p.Program.Describe()
	for n := range d.Kinds {
		d.Kinds[n].Wide = false
	}
	return d
}

func TestRedeliveryFreesAStoppedActorAndAppliesItsChangesOnce(t *testing.T) {
	fulltest.Slow(t, "moves tens of megabytes")
	t.Parallel()
	r := newRig(t, server.KARConfig{}, func(c *server.Config) { c.Frontends[0] = narrowed{c.Frontends[0]} })
	p := keepTwice(r, 4_500_000)
	letter := r.awaitLetter("bytes at once")
	p.leave()

	r.options = nil
	r.restart()
	var runs atomic.Int32
	p = r.join(keeper(func() { runs.Add(1) }), patient)
	wantStatus(t, p.ask(http.MethodGet, "/kar/v1/actor/A/x/state/n", ""), 404, "")
	for range 2 {
		r.operate(http.MethodPost, "/v1/dead-letters/"+letter+"/redeliver")
	}

	want(t, p.invoke("x", "add", "[]"), 200, actorJSON, value(3))
	if got := runs.Load(); got != 1 {
		t.Errorf("keep ran %d times after the upgrade, want only the call that had waited", got)
	}
}

func TestPeriodicReminderMayHaveTheLargestData(t *testing.T) {
	fulltest.Slow(t, "moves tens of megabytes")
	t.Parallel()
	var kept atomic.Bool
	p := newRig(t, server.KARConfig{}).join(keeper(func() { kept.Store(true) }))

	reminder := fmt.Sprintf(`{"path":"/keep","targetTime":%q,"period":"1h","data":%s}`, time.Now().Format(time.RFC3339), quoted(worker.RecordBytesMax-1000))
	wantStatus(t, p.ask(http.MethodPut, "/kar/v1/actor/A/x/reminders/r", reminder), 204, "")

	livetest.Eventually(t, "the reminder fires", kept.Load)
	want(t, p.invoke("x", "add", "[]"), 200, actorJSON, value(2))
}

func TestEventThatEscapingMakesTooLargeBecomesADeadLetter(t *testing.T) {
	fulltest.Slow(t, "moves tens of megabytes")
	t.Parallel()
	r := newRig(t, server.KARConfig{})
	p := r.join(keeper(func() {}))
	wantStatus(t, p.ask(http.MethodPut, "/kar/v1/actor/A/x/events/t", `{"path":"/keep","topic":"t"}`), 204, "")

	wantStatus(t, p.ask(http.MethodPost, "/kar/v1/event/t/publish", strings.Repeat("<", 3<<20)), 200, "OK")

	r.awaitLetter("an invocation of A[x] has")
	want(t, p.invoke("x", "add", "[]"), 200, actorJSON, value(1))
}

func TestPathCountsAgainstTheLimitOfARequest(t *testing.T) {
	fulltest.Slow(t, "moves tens of megabytes")
	t.Parallel()
	body, path := quoted(worker.RecordBytesMax), strings.Repeat("p", 64<<10)
	p := newRig(t, server.KARConfig{}).join(&app{methods: map[string]method{
		"length": func(c *call) any { return len(c.body) },
		"fits":   func(c *call) any { return c.within("y", "length", body).body == value(len(body)) },
		"long":   func(c *call) any { return c.within("y", path, body, "Pragma: async").status },
	}})

	want(t, p.invoke("x", "fits", "[]"), 200, actorJSON, value(true))
	want(t, p.invoke("x", "long", "[]"), 200, actorJSON, value(413))
}

func TestEachWaiterOfAPromiseGetsALargeResult(t *testing.T) {
	fulltest.Slow(t, "moves tens of megabytes")
	t.Parallel()
	result, release := quoted(3<<20), make(chan struct{})
	r := newRig(t, server.KARConfig{})
	p := r.join(&app{methods: map[string]method{"large": func(*call) any {
		<-release
		return raw{200, actorJSON, result}
	}}})
	promise := p.invoke("x", "large", "[]", "Pragma: promise").body
	await := func() {
		got, err := p.try(client, http.MethodPost, "/kar/v1/await", promise)
		if err != nil {
			t.Error(err)
		}
		wantStatus(t, got, 200, result)
	}

	var waiters sync.WaitGroup
	for range 5 {
		waiters.Go(await)
	}
	wantStatus(t, p.ask(http.MethodPost, "/kar/v1/await", "unknown"), 500, "") // most waiters have arrived by its answer
	close(release)
	waiters.Wait()
	await()
}

func TestCallerGets413ForAResultThatEscapingMakesTooLarge(t *testing.T) {
	fulltest.Slow(t, "moves tens of megabytes")
	t.Parallel()
	p := newRig(t, server.KARConfig{}).join(&app{
		methods: map[string]method{"page": func(c *call) any {
			return tail{"serviceName": "svc", "path": "/page", "payload": string(c.body)}
		}},
		service: func(w http.ResponseWriter, r *http.Request) {
			var bytes int
			_, _ = fmt.Fscan(r.Body, &bytes)
			answer(w, raw{200, "text/html", strings.Repeat("<", bytes)})
		},
	})

	wantStatus(t, p.invoke("x", "page", "1000000"), 200, strings.Repeat(`\u003c`, 1_000_000))
	wantStatus(t, p.invoke("x", "page", "3000000"), 413, "as a JSON string")
	promise := p.invoke("x", "page", "1000000", "Pragma: promise").body
	wantStatus(t, p.ask(http.MethodPost, "/kar/v1/await", promise), 413, "for a promise")
}

func TestTailCallsKeepTheSizesOfEarlierReleases(t *testing.T) {
	fulltest.Slow(t, "moves tens of megabytes")
	t.Parallel()
	const escaped = (8<<20 - len(`{"value":""}`)) / len(`\u003c`)
	p := newRig(t, server.KARConfig{}).join(&app{
		methods: map[string]method{
			"length": func(c *call) any { return len(c.body) },
			"pass": func(*call) any {
				return tail{"actorType": "A", "actorId": "y", "path": "/length", "payload": quoted(worker.RecordBytesMax)}
			},
			"page":   func(*call) any { return tail{"serviceName": "svc", "path": "/page", "payload": "{}"} },
			"nested": func(c *call) any { return len(c.within("y", "page", "[]").body) },
		},
		service: func(w http.ResponseWriter, _ *http.Request) {
			answer(w, raw{200, "text/html", strings.Repeat("<", escaped)})
		},
	})
	page := `{"value":"` + strings.Repeat(`\u003c`, escaped) + `"}`

	wantStatus(t, p.invoke("x", "pass", "[]"), 200, value(worker.RecordBytesMax))
	wantStatus(t, p.invoke("x", "page", "[]"), 200, page)
	wantStatus(t, p.invoke("x", "nested", "[]"), 200, value(len(page)))
}

func TestRefusedNestedCallKeepsTheChangesOfItsCaller(t *testing.T) {
	fulltest.Slow(t, "moves tens of megabytes")
	t.Parallel()
	p := newRig(t, server.KARConfig{}).join(&app{methods: map[string]method{
		"outer": func(c *call) any {
			c.set("outer", "1")
			return []any{c.within("x", "inner", "[]").status, len(c.get("a"))}
		},
		"inner": func(c *call) any {
			for _, key := range []string{"a", "b", "c"} {
				c.set(key, quoted(6_000_000))
			}
			return nil
		},
	}})

	want(t, p.invoke("x", "outer", "[]"), 200, actorJSON, value("[413,0]"))
	wantStatus(t, p.ask(http.MethodGet, "/kar/v1/actor/A/x/state", ""), 200, `{"outer":1}`)
}

func TestStateMayFillAFrameAndOtherBodiesKeepTheirLimit(t *testing.T) {
	fulltest.Slow(t, "moves tens of megabytes")
	t.Parallel()
	largest, queued := quoted(remote.CompletionBytesMax-100), make(chan struct{})
	a := keeper(func() {})
	a.methods["fill"] = func(c *call) any {
		<-queued
		c.set("map", largest)
		return nil
	}
	r := newRig(t, server.KARConfig{})
	p := r.join(a, patient)

	// The largest changes and the largest arguments meet in one record.
	want(t, p.invoke("x", "fill", "[]", "Pragma: async"), 202, "text/plain", "OK")
	want(t, p.invoke("x", "keep", quoted(worker.RecordBytesMax), "Pragma: async"), 202, "text/plain", "OK")
	close(queued)
	want(t, p.invoke("x", "add", "[]"), 200, actorJSON, value(2))
	wantStatus(t, p.ask(http.MethodPut, "/kar/v1/actor/A/outside/state/map", largest), 201, "")
	r.restart()
	for _, id := range []string{"x", "outside"} {
		wantStatus(t, p.ask(http.MethodGet, "/kar/v1/actor/A/"+id+"/state/map", ""), 200, largest)
	}

	wantStatus(t, p.ask(http.MethodPut, "/kar/v1/actor/A/x/state/map", quoted(remote.CompletionBytesMax)), 413, "too large")
	for _, request := range []string{"POST /actor/A/x/call/state", "POST /service/svc/call/state", "PUT /actor/A/x/reminders/state", "POST /event/state/publish"} {
		method, path, _ := strings.Cut(request, " ")
		wantStatus(t, p.askBy(h2c, method, "/kar/v1"+path, quoted(worker.RecordBytesMax+1)), 413, fmt.Sprint(worker.RecordBytesMax))
	}
}

func TestSmallBodyWithTooLargeChangesGets413(t *testing.T) {
	t.Parallel()
	entries := make([]string, 2000)
	for n := range entries {
		entries[n] = fmt.Sprintf(`"%d":1`, n)
	}
	body := fmt.Sprintf(`{"submapupdates":{%s:{%s}}}`, quoted(10_000), strings.Join(entries, ","))
	update := func(p *process) response { return p.ask(http.MethodPost, "/kar/v1/actor/A/x/state", body) }
	p := newRig(t, server.KARConfig{}).join(&app{methods: map[string]method{"update": func(c *call) any { return update(c.process).status }}})

	wantStatus(t, update(p), 413, "the changes are too large")
	want(t, p.invoke("x", "update", "[]"), 200, actorJSON, value(413))
}

// takenOver is a frontend that accepts a large completion, and then refuses its turn. Release 0.8.0 does the
// latter if it takes over between the two.
type takenOver struct{ server.Frontend }

func (f takenOver) Program() program.Program { return takenOverProgram{f.Frontend.Program()} }

type takenOverProgram struct{ program.Program }

func (p takenOverProgram) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	o := p.Program.Turn(ctx, t)
	if t.Message.Handler == kar.HandlerDone && o.Size() > 8<<20 {
		return &msg.Outcome{Run: t.Run, Err: msg.Errorf(msg.CodePayloadTooLarge, "it would write %d bytes at once", o.Size())}
	}
	return o
}

func TestRedeliveryAppliesALargeValueOnce(t *testing.T) {
	fulltest.Slow(t, "moves tens of megabytes")
	t.Parallel()
	large := quoted(15_900_000)
	var runs atomic.Int32
	a := adder()
	a.methods["fill"] = func(c *call) any {
		runs.Add(1)
		c.set("map", large)
		c.within("told", "add", "[]", "Pragma: async")
		return c.add("n")
	}
	r := newRig(t, server.KARConfig{}, func(c *server.Config) { c.Frontends[0] = takenOver{c.Frontends[0]} })
	p := r.join(a, patient)
	promise := p.invoke("x", "fill", "[]", "Pragma: promise").body
	letter := r.awaitLetter("bytes at once")

	r.options = nil
	r.restart()
	for range 2 {
		r.operate(http.MethodPost, "/v1/dead-letters/"+letter+"/redeliver")
	}

	want(t, p.ask(http.MethodPost, "/kar/v1/await", promise), 200, actorJSON, value(1))
	want(t, p.invoke("x", "add", "[]"), 200, actorJSON, value(2))
	wantStatus(t, p.ask(http.MethodGet, "/kar/v1/actor/A/x/state/map", ""), 200, large)
	livetest.Eventually(t, "the tell arrives", func() bool { return p.ask(http.MethodGet, "/kar/v1/actor/A/told/state/n", "").status == 200 })
	want(t, p.invoke("told", "add", "[]"), 200, actorJSON, value(2))
	if got := runs.Load(); got != 1 {
		t.Errorf("the method ran %d times, want once", got)
	}
}
