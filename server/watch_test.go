package server

import (
	"bufio"
	"fmt"
	"iter"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

var (
	gauges   = holdfast.NewEntity[int]("gauge")
	setGauge = holdfast.NewUpdate[int, int](gauges, "set")
)

func serveGauges(t *testing.T, dir string) (s *runningServer, set func(int)) {
	app := holdfast.NewApp("gauges", setGauge.Handle(func(ctx *holdfast.UpdateContext[int], n int) (int, error) {
		ctx.State = n
		return n, nil
	}))
	s = startServer(t, Config{App: app, DataDir: dir, Partitions: 2}).waitReady()
	return s, func(n int) {
		if _, err := setGauge.Call(s.Client().With(t.Context()), "a", n); err != nil {
			t.Fatal(err)
		}
	}
}

// watchGauge returns a function that expects the state of the next event, and returns its id.
func watchGauge(t *testing.T, s *runningServer, lastID string) func(state string) string {
	request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+s.Addr()+"/v1/entities/gauge/a?watch", nil)
	request.Header.Set("Last-Event-ID", lastID)
	response, err := (&http.Client{Timeout: time.Minute}).Do(request)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { response.Body.Close() })
	lines := bufio.NewScanner(response.Body)
	return func(state string) (id string) {
		t.Helper()
		for found := false; !found && lines.Scan(); {
			id, found = strings.CutPrefix(lines.Text(), "id: ")
		}
		if lines.Scan(); lines.Text() != `data: {"kind":"gauge","key":"a","version":`+id+`,"state":`+state+`}` {
			t.Fatalf("got %q with id %q, want the state %s", lines.Text(), id, state)
		}
		return id
	}
}

func TestEventsResumeByVersionAfterARestart(t *testing.T) {
	dir := t.TempDir()
	s, set := serveGauges(t, dir)
	expect := watchGauge(t, s, "")
	expect("null")
	set(1)
	older := expect("1")
	set(2)
	last := expect("2")
	if err := s.end(); err != nil { // the watcher does not delay it
		t.Fatal(err)
	}
	s, set = serveGauges(t, dir)
	watchGauge(t, s, older)("2")
	expect = watchGauge(t, s, last)
	set(3)
	expect("3")
	s.ask(http.MethodDelete, "/v1/entities/gauge/a", "")
	expect("null")
	if err := s.end(); err != nil {
		t.Error(err)
	}
}

// After any status but 200, the EventSource of a browser never connects again.
func TestEventSourceGetsAnEmptyStreamWhileTheServerIsUnavailable(t *testing.T) {
	s, _ := serveGauges(t, t.TempDir())
	if err := s.end(); err != nil {
		t.Fatal(err)
	}
	const stream = "text/event-stream"
	for _, c := range []struct{ path, accept, want string }{
		{"entities/gauge/a?watch", stream, `200 text/event-stream : "unavailable`},
		{"entities/gauge/a?watch", "*/*", "503 application/json"},
		{"entities/gauge/a?watch&wait=1s", stream, "503 application/json"},
		{"entities/gauge/a?watch&version=x", stream, "400 application/json"},
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/v1/"+c.path, nil)
		r.Header.Set("Accept", c.accept)
		livetest.Direct(s.Handler()).ServeHTTP(w, r)
		if got := fmt.Sprintln(w.Code, w.Header().Get("Content-Type"), w.Body); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s, Accept %s: got %s, want %s", c.path, c.accept, got, c.want)
		}
	}
}

func TestSlowWatcherGetsTheNewestState(t *testing.T) {
	s, set := serveGauges(t, t.TempDir())
	next, stop := iter.Pull2(gauges.Watch(holdfast.Dial("http://"+s.Addr()).With(t.Context()), "a"))
	defer stop()
	for _, want := range []int{0, 3} {
		if got, err, _ := next(); got.State != want || err != nil {
			t.Fatalf("got %v, %v; want %d", got, err, want)
		}
		set(1)
		set(2)
		set(3)
	}
	if err := s.end(); err != nil {
		t.Error(err)
	}
}
