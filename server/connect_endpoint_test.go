//go:build integration

package server

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

var customerFeed = holdfast.NewFeed[int]("customer")

// startWithReceiver returns a server with a feed, and the only private URL that it allows.
func startWithReceiver(t *testing.T, c Config, receive http.HandlerFunc) (*runningServer, string) {
	receiver := livetest.NewUnstartedServer(t, receive)
	receiver.Start()
	t.Cleanup(receiver.Close)
	c.App, c.DataDir, c.AllowedEndpoints = holdfast.NewApp("shop", customerFeed.Options(holdfast.FeedOptions{})), t.TempDir(), []string{receiver.URL}
	s := startServer(t, c).waitReady()
	t.Cleanup(func() { s.end() })
	return s, receiver.URL
}

// addTenants gives each of some keys an endpoint and an entry.
func (r *runningServer) addTenants(from, to int, url string) {
	const callers = 64
	var all sync.WaitGroup
	for first := range callers {
		all.Go(func() {
			c := r.Client().With(r.t.Context())
			for n := from + first; n < to && !r.t.Failed(); n += callers {
				err := customerFeed.SetEndpoint(c, fmt.Sprint(n), holdfast.Endpoint{URL: url, Secret: "whsec_" + strings.Repeat("MARK", 8)})
				if err == nil {
					_, err = customerFeed.Submit(c, fmt.Sprint(n), n)
				}
				if err != nil {
					r.t.Error(err)
				}
			}
		})
	}
	all.Wait()
}

func TestEndpointOnLoopbackNeedsTheFlag(t *testing.T) {
	c := memoryConfig(t)
	c.App = holdfast.NewApp("shop", customerFeed.Options(holdfast.FeedOptions{}))
	s := startServer(t, c).waitReady()
	defer s.end()
	err := customerFeed.SetEndpoint(s.Client().With(t.Context()), "0", holdfast.Endpoint{URL: "http://" + s.Addr()})
	if err == nil || !strings.Contains(err.Error(), "--allow-endpoint") {
		t.Errorf("got %v, want a refusal that names the flag", err)
	}
}

func TestNothingShowsTheSecretsOfAnEndpoint(t *testing.T) {
	var shown livetest.Buffer
	var mended, redelivered, hangs atomic.Bool
	logger := slog.New(slog.NewTextHandler(&shown, &slog.HandlerOptions{Level: slog.LevelDebug}))
	s, url := startWithReceiver(t, Config{Logger: logger}, func(w http.ResponseWriter, r *http.Request) {
		switch body, _ := io.ReadAll(r.Body); {
		case string(body) == "1":
			hangs.Store(true)
			<-t.Context().Done()
		case mended.Load():
			redelivered.Store(r.Header.Get("Webhook-Signature") != "")
		default:
			http.Error(w, r.RequestURI, http.StatusBadRequest)
		}
	})
	ask := func(method, path, body string) string {
		status, text := s.ask(method, path, body)
		fmt.Fprintln(&shown, path, text)
		if status != http.StatusOK && !strings.Contains(path, "%5C") {
			t.Errorf("%s %s: got %d %.200s", path, body, status, text)
		}
		return text
	}
	s.addTenants(0, 2, strings.Replace(url, "//", "//MARK:MARK@", 1)+"/MARK?MARK")
	livetest.Eventually(t, "a failure", func() bool {
		return hangs.Load() && strings.Contains(ask("GET", "/v1/feeds/customer/0/endpoints", ""), "status 400")
	})
	ask("POST", "/v1/feeds/customer/0/endpoints/default/skip", "")
	var letter []string
	livetest.Eventually(t, "a dead letter", func() bool {
		letter = regexp.MustCompile(`"id":"(.*?)"`).FindStringSubmatch(ask("GET", "/v1/dead-letters", ""))
		return letter != nil
	})
	for path := range strings.FieldsSeq(`/v1/feeds/customer /v1/waiting /v1/timers /v1/overview /metrics /v1/entities/feed-customer
		/v1/entities/feed-customer/1 /v1/entities/feed-customer/1/_details /v1/entities/%5Cfeed-customer/1 /v1/entities/%5Cfeed-customer/1/_details
		/ui/feeds/customer /ui/feeds/customer/1 /ui/entities/feed-customer/1 /ui/`) {
		ask("GET", path, "")
	}
	mended.Store(true)
	s.ask("POST", "/v1/dead-letters/"+letter[1]+"/redeliver", "")
	livetest.Eventually(t, "a signed redelivery", redelivered.Load)
	livetest.Eventually(t, "the failure in the log", func() bool {
		return strings.Contains(shown.String(), `feed endpoint list" feed=customer key=0 reason="endpoint default has begun to fail`)
	})
	if lines := regexp.MustCompile(`.*(MARK|TUFSS01B|4d41524b).*`).FindAllString(shown.String(), 5); lines != nil { // also in base64 and hex
		t.Errorf("a secret is in %.400q", lines)
	}
}

func TestHangingEndpointsDelayNoOther(t *testing.T) {
	var hanging, delivered atomic.Int64
	s, url := startWithReceiver(t, Config{}, func(_ http.ResponseWriter, r *http.Request) {
		if io.Copy(io.Discard, r.Body); r.URL.Path != "/hang" {
			delivered.Add(1)
			return
		}
		hanging.Add(1)
		<-t.Context().Done()
	})
	count := fulltest.Count(200, 3000)
	s.addTenants(0, count, url+"/hang")
	livetest.Eventually(t, "all hang", func() bool { return hanging.Load() >= int64(count) })
	s.addTenants(count, count+100, url)
	livetest.Eventually(t, "the others have their entries", func() bool { return delivered.Load() >= 100 })
}

func TestIdleEndpointsLeaveMemory(t *testing.T) {
	fulltest.Slow(t, "it makes many keys")
	skipUnderRace(t, "only measures the heap")
	const first, all, bytesMax = 8_000, 24_000, 400
	var delivered atomic.Int64
	s, url := startWithReceiver(t, Config{Memory: 2 << 20}, func(http.ResponseWriter, *http.Request) { delivered.Add(1) })
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	grow := func(from, to int) {
		s.addTenants(from, to, url)
		livetest.Eventually(t, "all deliveries", func() bool { return delivered.Load() >= int64(to) })
		t.Logf("%d tenants: %d KiB of heap", to, heap()>>10)
	}
	grow(0, first)
	before := heap()
	grow(first, all)
	livetest.Eventually(t, "a heap that does not grow with the tenants", func() bool { return heap()-before < bytesMax*(all-first) })
}

func TestParkedKeyOfAFeedIsSteeredByItsShownKind(t *testing.T) {
	s, _ := startWithReceiver(t, Config{}, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) })
	s.addTenants(0, 1, s.config.AllowedEndpoints[0])
	s.answerWith("feeds/customer/0/endpoints", "status 500")
	s.ended <- s.end()
	s = startServer(t, Config{DataDir: s.config.DataDir, App: holdfast.NewApp("shop", awaitPayment)}).waitReady()
	defer endAll(t, s)
	for _, action := range []string{"resume", "skip"} {
		s.answerWith("parked", "feed customer is not bound")
		s.does("POST parked/feed-customer/0/" + action)
	}
	s.answerWith("dead-letters", "skipped by an operator")
}
