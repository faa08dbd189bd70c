//go:build integration

package server

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

var lineFeed = holdfast.NewFeed[[]string]("lines")

const linesPath = "/v1/feeds/lines/"

func withLines(c Config, keep int) Config {
	c.App = holdfast.NewApp("lines", lineFeed.Options(holdfast.FeedOptions{Keep: keep}))
	return c
}

func (r *runningServer) addLine(key, text string) string {
	id, err := lineFeed.Submit(r.Client().With(r.t.Context()), key, []string{text})
	if err != nil {
		r.t.Error(err)
	}
	return id
}

type lineStream struct {
	*bufio.Reader
	t testing.TB
}

func openLines(t testing.TB, transport http.RoundTripper, url string, header http.Header) lineStream {
	t.Helper()
	request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	request.Header = header
	response, err := (&http.Client{Transport: transport, Timeout: 5 * time.Minute}).Do(request)
	if err != nil || response.Header.Get("Content-Type") != "text/event-stream" {
		t.Fatal(response, err)
	}
	t.Cleanup(func() { response.Body.Close() })
	return lineStream{bufio.NewReader(response.Body), t}
}

func (r *runningServer) followLines(path, lastID string) lineStream {
	return openLines(r.t, nil, "http://"+r.Addr()+linesPath+path, http.Header{"Last-Event-Id": {lastID}})
}

// next returns an event without comments, in one line.
func (s lineStream) next() (event string) {
	s.t.Helper()
	for {
		switch line, err := s.ReadString('\n'); {
		case err != nil:
			s.t.Fatal(err)
		case line == "\n" && event != "":
			return event
		case line[0] != ':':
			event = strings.TrimSpace(event + " " + line)
		}
	}
}

func (s lineStream) want(events ...string) lineStream {
	s.t.Helper()
	for _, want := range events {
		if got := s.next(); got != want {
			s.t.Fatalf("got %.200s, want %.200s", got, want)
		}
	}
	return s
}

func (s lineStream) wantEnd(reason string) {
	s.t.Helper()
	if rest, err := io.ReadAll(s); !strings.Contains(string(rest), reason) {
		s.t.Errorf("got %q, %v; want the end with %q", rest, err, reason)
	}
}

func lineEvent(id, text string) string { return fmt.Sprintf("id: %s data: [%q]", id, text) }
func resetEvent(id string) string      { return "event: reset id: " + id + " data: {}" }

func TestFeedStreamResumesOrResets(t *testing.T) {
	c := withLines(Config{DataDir: t.TempDir(), Partitions: 2}, 2)
	s := startServer(t, c).waitReady()
	early := s.followLines("a?watch", "").want("id: 0")
	var first struct{ ID string }
	if _, got := s.ask("POST", linesPath+"a", "[\r\n\"a\\nb\"\n\n]\n"); json.Unmarshal([]byte(got), &first) != nil {
		t.Fatal(got)
	}
	early.want(lineEvent(first.ID, "a\nb"))
	endAll(t, s)
	early.wantEnd("shutting down")
	for accept, want := range map[string]int{"text/event-stream": 200, "*/*": 503} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, linesPath+"a?watch", nil)
		r.Header.Set("Accept", accept)
		livetest.Direct(s.Handler()).ServeHTTP(w, r)
		if w.Code != want {
			t.Errorf("Accept %s: got %d, want %d", accept, w.Code, want)
		}
	}
	s = startServer(t, c).waitReady()
	defer endAll(t, s)
	second, third := s.addLine("a", "2"), s.addLine("a", "3")
	s.followLines("a?watch&after=now", second).want("id: "+second, lineEvent(third, "3"))
	s.followLines("a?watch&after=0", "").want(resetEvent(first.ID), lineEvent(second, "2"), lineEvent(third, "3"))
	s.expect("GET", linesPath+"a?after=0&limit=1", "", 200,
		fmt.Sprintf(`{"entries":[{"id":%q,"value":["2"]}],"after":%q,"next":%[1]q,"reset":true,"more":true}`, second, first.ID))
	late := s.followLines("a?watch&after=now", "").want("event: start id: " + third + " data: {}")
	s.expect("DELETE", linesPath+"a", "", 204, "")
	late.want(resetEvent("0"))
	again := lineEvent(s.addLine("a", "new"), "new")
	late.want(again)
	s.followLines("a?watch", first.ID).want(resetEvent("0"), again)
}

func TestFeedRoutesAnswerGoodAndBadRequests(t *testing.T) {
	receiver := httptest.NewServer(http.NotFoundHandler())
	defer receiver.Close()
	c := withLines(memoryConfig(t), 0)
	c.AllowedEndpoints = []string{receiver.URL}
	s := startServer(t, c).waitReady()
	defer endAll(t, s)
	const secret, endpoint = "whsec_MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIz", "/lines/b%2Fc/endpoints/e"
	for _, c := range []struct{ method, path, header, body, status, want string }{
		{"GET", "", "", "", "200", `"lines"`},
		{"POST", "/lines/a", "Idempotency-Key: k", "[]", "200", `{"id":"1-`},
		{"POST", "/lines/a", "Idempotency-Key: k", "[]", "200", `{"id":"1-`},
		{"POST", "/lines/a", "", "7", "400", ""},
		{"POST", "/lines/a", "", "[", "400", ""},
		{"POST", "/lines/a", "", "", "400", ""},
		{"POST", "/lines/a", "", "[\"\xff\"]", "400", ""},
		{"POST", "/lines/a", "", `["` + strings.Repeat("x", 64<<10) + `"]`, "413", ""},
		{"POST", "/lines/", "", "[]", "400", "key"},
		{"PUT", "/lines/a", "", "[]", "405", ""},
		{"GET", "/line/a?watch", "Accept: text/event-stream", "", "404", "lines"},
		{"GET", "/lines/a?watch&after=1", "Accept: text/event-stream", "", "400", "malformed id"},
		{"GET", "/lines/a?watch", "Last-Event-ID: x", "", "400", "malformed id"},
		{"GET", "/lines/a?watch=no", "", "", "400", ""},
		{"GET", "/lines/a?watch&version=1", "", "", "400", ""},
		{"GET", "/lines/a?afer=0", "", "", "400", ""},
		{"GET", "/lines/a?limit=0", "", "", "400", ""},
		{"GET", "/lines/a?after=now&wait=1ms", "", "", "200", `"entries":[],"after":"1-`},
		{"PUT", endpoint, "", `{"` + secret + `":""}`, "400", "old_secret"},
		{"PUT", endpoint, "", "null", "400", ""},
		{"PUT", endpoint, "", fmt.Sprintf(`{"url":%q,"secret":%q}`, receiver.URL, secret), "200", "active"},
		{"POST", endpoint + "/replay", "", `{"after":"0"}`, "200", "active"},
		{"POST", endpoint + "/skip", "", "", "409", ""},
		{"POST", endpoint + "/pause", "", "", "200", "paused"},
		{"POST", endpoint + "/pause/a/b", "", "", "404", ""},
		{"GET", "/lines?limit=1", "", "", "200", `"next":"a"`},
		{"GET", "/lines?after=a", "", "", "200", `[{"key":"b/c"`},
		{"GET", "/lines?state=paused&limit=1", "", "", "200", `[{"key":"b/c"`},
		{"GET", "/lines?state=bad", "", "", "400", "failing"},
		{"POST", endpoint + "/resume", "", "", "200", "active"},
		{"DELETE", endpoint, "", "", "204", ""},
		{"GET", "/lines/b%2Fc/endpoints", "", "", "200", `"endpoints":[]`},
	} {
		got := visit(t, http.DefaultClient, c.method, "http://"+s.Addr()+"/v1/feeds"+c.path, c.header, c.body)
		if !strings.HasPrefix(got, c.status) || !strings.Contains(got, c.want) || strings.Contains(got, secret) {
			t.Errorf("%s %s %.40s: got %s, want %s with %s", c.method, c.path, c.body, got, c.status, c.want)
		}
	}
}

func TestFeedTokensAllowExactlyTheirRequestsUntilRevoked(t *testing.T) {
	t.Parallel()
	site, c := accesstest.NewSite(t), withLines(memoryConfig(t), 0)
	tokens := map[string]string{"call": site.Token("call", access.Call), "feed": site.Token("feed", access.Call, "feed:lines"),
		"keeper": site.Token("keeper", access.Operate, "feed:lines"), "kind": site.Token("kind", access.Operate, "lines")}
	for _, name := range []string{"read", "append", "endpoints"} {
		tokens[name] = site.Token(name, access.Call, "feed:lines/"+name)
	}
	tokens["prefix"], _ = access.AddToken(site.Tokens, access.Entry{Name: "prefix", Grant: access.Grant{Role: access.Operate, Prefix: "a/"}})
	c.Access = Access(site.Config)
	s := startServer(t, c).waitReady()
	defer endAll(t, s)
	for line, allowed := range map[string]string{
		"GET ": "", "GET /lines": "keeper", "GET /other/b": "call",
		"GET /lines/a%2Fb?watch":           "call feed keeper read prefix",
		"POST /lines/b":                    "call feed keeper append",
		"DELETE /lines/a%2Fb":              "keeper prefix",
		"GET /lines/b/endpoints":           "keeper endpoints",
		"PUT /lines/a%2Fb/endpoints/e":     "keeper endpoints prefix",
		"DELETE /lines/b/endpoints/e":      "keeper endpoints",
		"POST /lines/b/endpoints/e/replay": "keeper endpoints",
	} {
		for name, token := range tokens {
			if got := statusAs(s.Handler(), token, strings.Replace(line, " ", " /v1/feeds", 1)); got == 401 || (got != 403) != slices.Contains(strings.Fields(allowed), name) {
				t.Errorf("%s by %s: got %d, want it allowed for: %s", line, name, got, allowed)
			}
		}
	}
	s.addLine("c", "x")
	for _, path := range []string{"feed-lines", "feed-lines/c", "feed-lines/c?watch", "feed-lines/c/reminders", "%5Cfeed-lines", "%5Cfeed-lines/c"} {
		if got := statusAs(s.Handler(), tokens["call"], "GET /v1/entities/"+path); got != 403 {
			t.Errorf("%s by call: got %d, want 403", path, got)
		}
	}
	stream := openLines(t, &http.Transport{TLSClientConfig: site.ClientTLS(), DisableKeepAlives: true}, "https://"+s.Addr()+linesPath+"b?watch",
		http.Header{"Authorization": {"Bearer " + tokens["read"]}}).want("id: 0")
	site.Revoke("read")
	livetest.Eventually(t, "the stream ends", func() bool { return strings.Contains(site.Audit(), "ended in progress") && s.gate.inside.Load() == 0 })
	s.addLine("b", "private")
	if rest, _ := io.ReadAll(stream); strings.Contains(string(rest), "private") {
		t.Errorf("got %s after the revocation", rest)
	}
}

func TestSitePassesAFeedButNotItsEndpoints(t *testing.T) {
	c := withLines(memoryConfig(t), 0)
	Site(livetest.FreeAddress(t), func(_ *holdfast.Client, api http.Handler) http.Handler { return api })(&c)
	s := startServer(t, c).waitReady()
	defer endAll(t, s)
	url := "http://" + s.SiteAddr() + linesPath + "a"
	openLines(t, nil, url+"?watch", nil).want("id: 0").want(lineEvent(s.addLine("a", "x"), "x"))
	if got := visit(t, http.DefaultClient, "GET", url+"/endpoints", "", ""); !strings.HasPrefix(got, "403") {
		t.Errorf("got %s, want 403", got)
	}
}

func TestStalledFeedReaderDelaysNoWriter(t *testing.T) {
	fulltest.Slow(t, "fills the buffers of two connections")
	s := startServer(t, withLines(memoryConfig(t), 8)).waitReady()
	defer endAll(t, s)
	s.followLines("a?watch", "") // stalled until the shutdown
	stalled, text, last := s.followLines("a?watch", "").want("id: 0"), strings.Repeat("x", 60<<10), "0"
	following := map[string]string{}
	for range 500 {
		id := s.addLine("a", text)
		following[last], last = id, id
	}
	resets := 0
	for at := "0"; at != last; {
		if event := stalled.next(); strings.HasPrefix(event, "event: reset") {
			at, resets = strings.Fields(event)[3], resets+1
		} else if at = following[at]; event != lineEvent(at, text) {
			t.Fatalf("got %.40s, want %s", event, at)
		}
	}
	if resets == 0 {
		t.Error("got no reset: the stream has kept 30 MB")
	}
}

func TestIdleFeedStreamGetsKeepAlives(t *testing.T) {
	fulltest.Slow(t, "waits for 20 seconds")
	t.Parallel()
	s := startServer(t, withLines(memoryConfig(t), 0)).waitReady()
	defer endAll(t, s)
	stream := s.followLines("a?watch", "").want("id: 0")
	if got, err := stream.ReadString('\n'); got != ": unchanged\n" {
		t.Errorf("got %q, %v", got, err)
	}
	stream.want(lineEvent(s.addLine("a", "x"), "x"))
}

func TestIdleFeedListenerIsSmallAndLeavesNothing(t *testing.T) {
	s := startServer(t, withLines(memoryConfig(t), 0)).waitReady()
	defer endAll(t, s)
	used := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // empties pools
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc + m.StackInuse)
	}
	const warm, measured = 500, 2000 // the first stack of a goroutine depends on the others
	conns, before := make([]net.Conn, warm+measured), 0
	for i := range conns {
		if i == warm {
			before = used()
		}
		conn, err := net.Dial("tcp", s.Addr())
		if err != nil {
			t.Fatal(err)
		}
		conns[i] = conn
		fmt.Fprintf(conn, "GET %s%d?watch HTTP/1.1\r\nHost: localhost\r\n\r\n", linesPath, i)
		response, err := http.ReadResponse(bufio.NewReader(conn), nil) //nolint:bodyclose // the connection is closed below
		if err != nil {
			t.Fatal(err)
		}
		lineStream{bufio.NewReader(response.Body), t}.want("id: 0")
	}
	each, most := (used()-before)/measured, 30<<10
	if info, _ := debug.ReadBuildInfo(); slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		most *= 2 // its frames are larger
	}
	t.Logf("%d bytes for each listener, with its client's socket", each)
	if each > most {
		t.Errorf("want at most %d", most)
	}
	for _, conn := range conns {
		conn.Close()
	}
	livetest.Eventually(t, "all waits have ended", func() bool { return s.gate.inside.Load() == 0 })
}

func TestFeedStreamsAtEachReplica(t *testing.T) {
	fulltest.Slow(t, "waits for an election")
	configs := replicaConfigs(t)
	for i := range configs {
		configs[i] = withLines(configs[i], 0)
	}
	servers := startAll(t, configs[:])
	defer endAll(t, servers...)
	for i, s := range servers {
		key := fmt.Sprint(i)
		first := s.addLine(key, "1")
		s.followLines(key+"?watch", first).want("id: " + first).want(lineEvent(s.addLine(key, "2"), "2"))
	}
}

func TestForwardedFeedListenerCostsTheSameForLongFeedsAndOutlastsAMove(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	c := withLines(Config{Cluster: database.ForTest(t).URL(), Partitions: 1, Groups: 1}, 10_000) // the first node keeps the log group
	owner, other := startServer(t, c).waitReady(), startServer(t, c).waitReady()
	defer endAll(t, other, owner)
	cost := func(key string, writers, each int) uint64 {
		var filling sync.WaitGroup
		for range writers {
			filling.Go(func() {
				for range each {
					owner.addLine(key, "old")
				}
			})
		}
		filling.Wait()
		stream, least := other.followLines(key+"?watch&after=now", ""), uint64(math.MaxUint64)
		stream.next()
		for range 50 { // background work adds to some rounds
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			stream.want(lineEvent(owner.addLine(key, "new"), "new"))
			runtime.ReadMemStats(&after)
			least = min(least, after.TotalAlloc-before.TotalAlloc)
		}
		return least
	}
	short, long := cost("short", 1, 10), cost("long", 200, 50)
	t.Logf("both nodes allocate %d bytes for an entry after 10 others, and %d after 10,000", short, long)
	if long > 3*short {
		t.Error("want about the same")
	}
	streams := []lineStream{owner.followLines("a?watch", "").want("id: 0"), other.followLines("a?watch", "").want("id: 0")}
	var cluster answer.Cluster
	look := func() bool {
		_, got := other.ask("GET", "/v1/cluster", "")
		return json.Unmarshal([]byte(got), &cluster) == nil && slices.ContainsFunc(cluster.Nodes, func(n answer.ClusterNode) bool { return n.ID == cluster.Node && n.Groups == 1 })
	}
	if look() {
		t.Fatal("the listeners were not forwarded")
	}
	other.ask("POST", "/v1/cluster/groups/0/move?node="+cluster.Node, "")
	livetest.Eventually(t, "the log group has moved", look)
	event := lineEvent(owner.addLine("a", "moved"), "moved")
	for _, stream := range streams {
		stream.want(event)
	}
}
