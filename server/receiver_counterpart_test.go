//go:build integration

package server

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/program/post"
	"github.com/holdfast-io/holdfast/internal/testkit/faulttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// hookSenders are the two parts of a server that post to URLs. Each has the receivers a and b, at /SENDER/NAME.
var hookSenders = []string{"feed", "topic"}

// faultedHooks has a server that reaches a receiver through a faulty proxy.
type faultedHooks struct {
	t      *testing.T
	server *runningServer
	proxy  *faulttest.Proxy
	urls   map[string]string // by the name of a receiver, which is also its client of the proxy

	mu     sync.Mutex
	bodies map[string][]string // by path
	ids    map[string]string   // by path and body
}

func newFaultedHooks(t *testing.T, readsHTTP bool) *faultedHooks {
	t.Parallel()
	h := &faultedHooks{t: t, urls: map[string]string{}, bodies: map[string][]string{}, ids: map[string]string{}}
	receiver := livetest.NewUnstartedServer(t, h)
	receiver.Start()
	t.Cleanup(receiver.Close)
	h.proxy = faulttest.New(t, faulttest.Config{Target: receiver.Listener.Addr().String(), HTTP: readsHTTP})
	config := memoryConfig(t)
	config.App = holdfast.NewApp("shop", customerFeed.Options(holdfast.FeedOptions{}))
	for _, name := range []string{"a", "b"} {
		h.urls[name] = "http://" + h.proxy.AddressFor(t, name)
		config.AllowedEndpoints = append(config.AllowedEndpoints, h.urls[name])
	}
	h.server = startServer(t, config).waitReady()
	t.Cleanup(func() { endAll(t, h.server) })
	for name, url := range h.urls {
		h.server.expect("PUT", "/v1/feeds/customer/k/endpoints/"+name, `{"url":"`+url+`/feed/`+name+`"}`, http.StatusOK, "")
		h.subscribe(name, "")
	}
	h.send(1)
	h.await("a", "1")
	h.await("b", "1")
	return h
}

func (h *faultedHooks) subscribe(name, query string) {
	h.server.expect("PUT", "/v1/topics/t/subscriptions/"+name+query, `{"url":"`+h.urls[name]+`/topic/`+name+`"}`, http.StatusNoContent, "")
}

// ServeHTTP implements http.Handler.
func (h *faultedHooks) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	h.mu.Lock()
	h.bodies[r.URL.Path] = append(h.bodies[r.URL.Path], string(body))
	h.noteID(r, string(body))
	h.mu.Unlock()
	w.Header().Set(post.HeaderReceipt, r.Header.Get("Webhook-Id"))
	_, _ = io.WriteString(w, "thank you")
}

// noteID fails the test unless each post of a body has the same id. The caller holds the lock.
func (h *faultedHooks) noteID(r *http.Request, body string) {
	name, id := r.URL.Path+" "+body, r.Header.Get("Idempotency-Key")
	h.ids[name] = cmp.Or(h.ids[name], id)
	if id == "" || id != h.ids[name] {
		h.t.Errorf("%s: got the id %q, want %q", name, id, h.ids[name])
	}
}

// send gives numbers to the feed and to the topic.
func (h *faultedHooks) send(numbers ...int) {
	for _, n := range numbers {
		h.server.expect("POST", "/v1/feeds/customer/k", fmt.Sprint(n), http.StatusOK, "")
		event := fmt.Sprintf(`{"specversion":"1.0","id":"%d","source":"s","type":"t","datacontenttype":"application/json","data":%[1]d}`, n)
		response, err := http.Post("http://"+h.server.Addr()+"/v1/topics/t", "application/cloudevents+json", strings.NewReader(event))
		if err != nil {
			h.t.Fatal(err)
		}
		if err := response.Body.Close(); err != nil || response.StatusCode != http.StatusNoContent {
			h.t.Fatalf("publish %d: got %s and %v, want 204", n, response.Status, err)
		}
	}
}

// inject applies a rule to the posts of each sender to receiver a.
func (h *faultedHooks) inject(rule faulttest.Rule) (list []*faulttest.Injection) {
	for _, sender := range hookSenders {
		rule.Contains = "/" + sender + "/a"
		list = append(list, h.proxy.Inject(rule))
	}
	return list
}

func (h *faultedHooks) awaitHits(list []*faulttest.Injection, hits int) {
	h.t.Helper()
	for _, injection := range list {
		livetest.Eventually(h.t, "the fault", func() bool { return injection.Hits() >= hits })
	}
}

func endInjections(list []*faulttest.Injection) {
	for _, injection := range list {
		injection.End()
	}
}

// received returns the bodies that a path has got, without immediate repeats.
func (h *faultedHooks) received(path string) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return strings.Join(slices.Compact(slices.Clone(h.bodies[path])), " ")
}

// await waits until a receiver has got some bodies from each sender, for longer than the time limit of a post.
func (h *faultedHooks) await(name, want string) {
	h.t.Helper()
	end := time.Now().Add(2 * time.Minute)
	for _, sender := range hookSenders {
		path := "/" + sender + "/" + name
		for !livetest.Wait(func() bool { return h.received(path) == want }) {
			if got := h.received(path); !strings.HasPrefix(want, got) || time.Now().After(end) {
				h.t.Fatalf("%s: got %q, want %q", path, got, want)
			}
		}
	}
}

// survivePost applies each fault to one post.
func survivePost(t *testing.T, faults ...faulttest.Fault) {
	h, want := newFaultedHooks(t, true), "1"
	for n, fault := range faults {
		injections := h.inject(faulttest.Rule{Fault: fault, Times: 1})
		h.send(2*n+2, 2*n+3)
		want += fmt.Sprint(" ", 2*n+2, " ", 2*n+3)
		h.await("a", want)
		h.awaitHits(injections, 1)
	}
}

// goAwayOverHTTP2 posts with the transport of topics. The proxy reads HTTP/2 only without TLS, which a server never tries.
func goAwayOverHTTP2(t *testing.T) {
	var taken atomic.Int64
	receiver := livetest.NewUnstartedServer(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor == 2 {
			taken.Add(1)
		}
	}))
	plain := new(http.Protocols)
	plain.SetUnencryptedHTTP2(true)
	receiver.Config.Protocols = plain
	receiver.Start()
	t.Cleanup(receiver.Close)
	proxy := faulttest.New(t, faulttest.Config{Target: receiver.Listener.Addr().String(), HTTP: true})
	transport, ok := post.Shared().(*http.Transport)
	if !ok {
		t.Fatal("a test has replaced the default transport")
	}
	transport.Protocols = plain
	sender := post.New(post.Config{Loopback: true, Transport: transport})
	try := func() error { return sender.Post(t.Context(), post.Request{URL: "http://" + proxy.Address(), ID: "1"}) }
	proxy.Inject(faulttest.Rule{Fault: faulttest.GoAway, Times: 1})
	if err := try(); err != nil || taken.Load() != 1 {
		t.Errorf("got %v after %d posts, want the answer to one", err, taken.Load())
	}
	cut := proxy.Inject(faulttest.Rule{Fault: faulttest.GoAwayCut})
	if err := try(); err == nil {
		t.Error("a post without an answer counts as delivered")
	}
	cut.End()
	if err := try(); err != nil {
		t.Errorf("got %v, want a delivery on a new connection", err)
	}
}

func retryAfterForeignPage(t *testing.T) {
	h := newFaultedHooks(t, true)
	h.server.expect("PUT", "/v1/feeds/customer/k/endpoints/a", `{"url":"`+h.urls["a"]+`/feed/a","receipt":"required"}`, http.StatusOK, "")
	h.server.expect("PUT", "/v1/topics/t/subscriptions/a", `{"url":"`+h.urls["a"]+`/topic/a","receipt":"required"}`, http.StatusNoContent, "")
	pages := h.inject(faulttest.Rule{Fault: faulttest.ForeignPage})
	h.send(2, 3)
	h.server.answerWith("feeds/customer/k/endpoints", "lacks the header Webhook-Receipt")
	h.server.answerWith("topics/t", "lacks the header Webhook-Receipt")
	endInjections(pages)
	h.await("a", "1 2 3")
}

func replayAfterForeignPage(t *testing.T) {
	h := newFaultedHooks(t, true)
	h.inject(faulttest.Rule{Fault: faulttest.ForeignPage, Times: 1})
	h.send(2, 3)
	h.await("a", "1 3")
	h.server.expect("POST", "/v1/feeds/customer/k/endpoints/a/replay", "", http.StatusOK, "")
	h.subscribe("a", "?from=0")
	h.await("a", "1 3 1 2 3")
}

func TestReceiverThatHalfFails(t *testing.T) {
	fulltest.Slow(t, "waits for retries and time limits")
	t.Parallel()
	faulttest.RunRow(t, "receivers", faulttest.Scenarios{
		faulttest.WhenClosed: func(t *testing.T) {
			survivePost(t, faulttest.CutBefore, faulttest.CutAfter, faulttest.CutAnswer)
		},
		faulttest.WhenSilent: func(t *testing.T) {
			h := newFaultedHooks(t, true)
			silences := h.inject(faulttest.Rule{Fault: faulttest.SilentAfter, Times: 1})
			h.send(2, 3)
			h.await("b", "1 2 3")
			h.await("a", "1 2 3")
			h.awaitHits(silences, 1)
		},
		faulttest.WhenTrickling: func(t *testing.T) {
			t.Run("headers", func(t *testing.T) {
				h := newFaultedHooks(t, false)
				slow := h.inject(faulttest.Rule{Fault: faulttest.Trickle})
				h.send(2, 3)
				h.await("a", "1 2 3")
				h.awaitHits(slow, 1)
			})
			t.Run("body", func(t *testing.T) {
				h := newFaultedHooks(t, true)
				slow := h.inject(faulttest.Rule{Fault: faulttest.Trickle, Pause: time.Hour})
				h.send(2, 3)
				h.await("a", "1 2 3")
				h.awaitHits(slow, 2)
			})
		},
		faulttest.WhenGoingAway: func(t *testing.T) {
			goAwayOverHTTP2(t)
			survivePost(t, faulttest.GoAway, faulttest.GoAwayCut)
		},
		faulttest.WhenForeignPage: func(t *testing.T) {
			t.Run("receipt", retryAfterForeignPage)
			t.Run("default", replayAfterForeignPage)
		},
		faulttest.WhenOneClient: func(t *testing.T) {
			h := newFaultedHooks(t, true)
			cut := h.proxy.Inject(faulttest.Rule{Fault: faulttest.CutBefore, Client: "a"})
			h.send(2, 3)
			h.await("b", "1 2 3")
			h.server.answerWith("feeds/customer/k/endpoints", `"state":"failing"`)
			h.server.answerWith("topics/t", `"problem":`)
			h.server.expect("GET", "/readyz", "", http.StatusOK, "")
			cut.End()
			h.await("a", "1 2 3")
		},
		faulttest.WhenOneObject: func(t *testing.T) {
			h := newFaultedHooks(t, true)
			hangs := h.inject(faulttest.Rule{Fault: faulttest.Hang})
			h.send(2)
			h.awaitHits(hangs, 1)
			h.send(3)
			h.await("b", "1 2 3")
			h.await("a", "1")
			endInjections(hangs)
			h.proxy.Break(faulttest.CutAfter, "a")
			h.await("a", "1 2 3")
		},
	})
}
