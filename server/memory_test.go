//go:build integration

package server

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/node/shortage/shortagetest"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: a server that is short of memory behaves as in the guide for operators, whichever way a
// request comes. Method: real servers in this process, which hoards memory.

// expectWithin is expect for a part of the answer.
func (r *runningServer) expectWithin(method, path, body string, status int, text string) {
	r.t.Helper()
	if gotStatus, got := r.ask(method, path, body); gotStatus != status || !strings.Contains(got, text) {
		r.t.Errorf("%s %s %s: got %d %.500s, want %d with %s", method, path, body, gotStatus, got, status, text)
	}
}

// awaitFigure waits until the value after a prefix in /metrics fits.
func (r *runningServer) awaitFigure(prefix string, fits func(float64) bool) {
	r.t.Helper()
	for end := time.Now().Add(time.Minute); ; <-time.After(10 * time.Millisecond) {
		_, text := r.ask("GET", "/metrics", "")
		_, rest, _ := strings.Cut(text, "\n"+prefix)
		var value float64
		if _, err := fmt.Sscan(rest, &value); err == nil && fits(value) {
			return
		}
		if time.Now().After(end) {
			r.t.Fatalf("%s: got %v for a minute", prefix, value)
		}
	}
}

// startLimited starts a server that shortagetest.Hoard makes short of memory.
func startLimited(t *testing.T, c Config) *runningServer {
	if c.MemoryBytesMax == 0 {
		c.MemoryBytesMax = shortagetest.LimitBytes
	}
	s := startServer(t, c)
	t.Cleanup(func() { _ = s.end() }) // the last replica has no majority
	return s.waitReady()
}

func TestShortageOfMemoryRefusesNewWorkUntilItEnds(t *testing.T) {
	log := livetest.Buffer{}
	s := startLimited(t, Config{DataDir: t.TempDir(), Partitions: 2, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	const old, topic, event, refusal = "/v1/entities/tally/old", "/v1/topics/news", `{"n":1}`, `"code":"resource_exhausted"`
	s.expect("POST", old+"/add", "40", 200, "40")
	publish := func(want int) {
		t.Helper()
		response, err := http.Post("http://"+s.Addr()+topic, "application/cloudevents+json",
			strings.NewReader(`{"specversion":"1.0","id":"1","source":"test","type":"news","data":`+event+"}"))
		if err != nil {
			t.Fatal(err)
		}
		if _ = response.Body.Close(); response.StatusCode != want {
			t.Errorf("publish: got %d, want %d", response.StatusCode, want)
		}
	}
	publish(204)
	s.expectWithin("GET", "/v1/overview", "", 200, `"memory_limit_bytes":536870912,"writes"`)

	free := shortagetest.Hoard(t, s.Addr())
	s.expectWithin("POST", "/v1/entities/tally/new/add", "1", 429, refusal)
	s.expectWithin("POST", old+"/add/send", "1", 429, refusal)
	s.expectWithin("POST", old+"/add/send", "1", 429, "raise its limit (--memory-bytes)")
	s.expectWithin("POST", old+"/add/send", "1", 429, "only 0 MiB are Holdfast's state; free other memory, or set Config.MemoryBytesMax")
	livetest.Eventually(t, "the cause in the log", func() bool { return strings.Contains(log.String(), `raise Config.MemoryBytesMax" state_bytes=`) })
	publish(429)
	retried := make(chan error, 1)
	go func() {
		_, err := add.Call(s.Client().With(t.Context()), "new", 1)
		retried <- err
	}()
	s.awaitFigure(`holdfast_request_errors_total{code="resource_exhausted"} `, func(n float64) bool { return n >= 6 })
	s.expect("POST", old+"/get", "", 200, "40")
	s.expectWithin("GET", topic+"/events", "", 200, event)
	s.expect("GET", "/readyz", "", 200, "")
	s.expectWithin("GET", "/v1/overview", "", 200, `"memory_short":true`)
	s.expectWithin("GET", "/ui/", "", 200, "Memory is short: new work is refused.")
	s.expect("DELETE", topic, "", 204, "")
	s.expect("DELETE", old, "", 204, "")
	s.awaitFigure("holdfast_checkpoints_total ", func(n float64) bool { return n > 0 }) // they free the rest of deleted entities

	free()
	if err := <-retried; err != nil {
		t.Errorf("Go client: got %v, want that it retries until the shortage ends", err)
	}
	s.expect("POST", "/v1/entities/tally/new/add", "1", 200, "2")
	if text := log.String(); !strings.Contains(text, "short of memory") || !strings.Contains(text, "memory is free again") {
		t.Errorf("got the log\n%s\nwant the shortage and its end", text)
	}
}

func TestReplicasForwardTheRefusalOfTheirLeader(t *testing.T) {
	fulltest.Slow(t, "waits for elections in real time")
	var listeners []net.Listener
	var peers, addresses []string
	for range 3 {
		l, err := listen(t.Context(), livetest.FreeAddress(t))
		if err != nil {
			t.Fatal(err)
		}
		listeners, peers = append(listeners, l), append(peers, l.Addr().String())
	}
	var replicas []*runningServer
	for n, l := range listeners {
		s := startLimited(t, Config{DataDir: t.TempDir(), Partitions: 2, Replicas: strings.Join(peers, ","), Advertise: peers[n], Heartbeat: 200 * time.Millisecond,
			ListenForReplicas: func(context.Context, string, string) (net.Listener, error) { return l, nil }})
		replicas, addresses = append(replicas, s), append(addresses, s.Addr())
	}
	free := shortagetest.Hoard(t, addresses...) // a leader may begin before or after it
	for _, s := range replicas {
		s.expectWithin("POST", "/v1/entities/tally/a/add", "1", 429, "short of memory")
		s.expectWithin("GET", "/v1/overview", "", 200, `"memory_short":true`)
	}
	free()
	replicas[0].expect("POST", "/v1/entities/tally/a/add", "1", 200, "1")
}

func TestOwnerOfAPartitionDecidesWhetherMemoryIsShort(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	c := Config{Cluster: database.ForTest(t).URL(), Partitions: 2, Groups: 2}
	short := startLimited(t, c)
	c.MemoryBytesMax = MemoryOff
	roomy := startLimited(t, c)
	roomy.awaitFigure("holdfast_cluster_owned_groups ", func(n float64) bool { return n == 1 })
	defer shortagetest.Hoard(t, short.Addr())()
	statuses := map[int]int{}
	for n := range 10 {
		path := fmt.Sprintf("/v1/entities/tally/%d/add", n)
		here, _ := short.ask("POST", path, "1")
		roomy.expect("POST", path, "1", here, "")
		statuses[here]++
	}
	if statuses[200] == 0 || statuses[429] == 0 || len(statuses) != 2 {
		t.Errorf("got the statuses %v, want 429 from one owner and 200 from the other", statuses)
	}
	roomy.expectWithin("GET", "/v1/overview", "", 200, `"memory_short":true`)
}

func TestFlagForMemoryTakesSizes(t *testing.T) {
	for text, want := range map[string]int64{"off": MemoryOff, "0": 0, "67108864": 64 << 20, "512MiB": 512 << 20, "4GiB": 4 << 30,
		"256M": 256 << 20, "256mb": 256 << 20, "256 MiB": 256 << 20, "256Mi": 256 << 20, "1.5GiB": 3 << 29, ".5g": 1 << 29} {
		var c Config
		if err := c.setMemoryBytes(text); err != nil || c.MemoryBytesMax != want {
			t.Errorf("%s: got %d and %v, want %d", text, c.MemoryBytesMax, err, want)
		}
	}
	for text, want := range map[string]string{
		"4X": "such as 512MiB", "1,5GiB": "such as 512MiB", "0.5": "such as 512MiB", "": "leave the flag out", "-1": "such as 512MiB", "9999999999TiB": "such as 512MiB",
		"512": "is 512 bytes: it must be at least 64MiB",
	} {
		if code, got := runLine(t, "--data", t.TempDir(), "--memory-bytes", text); code != 2 || !strings.Contains(got, want) {
			t.Errorf("%q: got %d %q, want 2 with %q", text, code, got, want)
		}
	}
}
