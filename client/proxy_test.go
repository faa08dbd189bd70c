package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/clientwire"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
)

func TestErrorOfAProxyLeavesALostResultUnknown(t *testing.T) {
	for _, c := range []struct {
		statuses []int
		unknown  bool
	}{{[]int{404}, false}, {[]int{429, 403}, false}, {[]int{504, 404}, true}, {[]int{502, 301}, true}, {[]int{500}, true}, {[]int{524}, true}} {
		var attempts atomic.Int32
		conn := serve(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(c.statuses[attempts.Add(1)-1]) })
		_, err := conn.Invoke(t.Context(), Request{Kind: "k", Key: "a", Handler: "h"})
		dropped := conn.(*httpConn).sessions[0].Take().Number == 1
		if e, _ := errors.AsType[*Error](err); e == nil || e.Unknown != c.unknown || dropped != c.unknown {
			t.Errorf("%v: got %#v, and a dropped session: %v", c, e, dropped)
		}
	}
}

func TestRetryAfterOfAProxyAppliesWhenEachAddressWasTried(t *testing.T) {
	for body, want := range map[string]string{"": "[0s 20s 0s]", `{"error":{"code":"unavailable"}}`: "[0s 0s 0s]"} {
		var attempts atomic.Int32
		address := node(t, &attempts, func(w http.ResponseWriter, _ *http.Request) {
			if attempts.Load() <= 3 {
				w.Header().Set("Retry-After", "20")
				w.WriteHeader(http.StatusServiceUnavailable)
				_, _ = io.WriteString(w, body)
			}
		})
		var pauses []time.Duration
		conn := newHTTPConn(address+","+address, nil)
		conn.retry.Sleep = func(_ context.Context, d time.Duration) bool {
			pauses = append(pauses, d.Truncate(time.Second))
			return true
		}
		if _, err := conn.Invoke(t.Context(), Request{Kind: "k", Key: "a", Handler: "h"}); err != nil || fmt.Sprint(pauses) != want {
			t.Errorf("%q: got %v after the pauses %v, want %s", body, err, pauses, want)
		}
	}
}

func TestWaitOutlastsTheTimeoutOfAProxy(t *testing.T) {
	conn := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if wait, _ := time.ParseDuration(r.FormValue("wait")); wait >= time.Second {
			w.WriteHeader(http.StatusGatewayTimeout)
			return
		}
		w.Header().Set(crossing.HeaderOutcome, crossing.Answer.String())
		_, _ = io.WriteString(w, `{"status":"completed"}`)
	})
	for _, r := range []Request{
		{Operation: Describe, Kind: "w", Key: "a", Wait: true},
		{Operation: crossing.Await, Kind: "w", Wait: true, Crossing: new(crossing.Marks)},
	} {
		if _, err := conn.Invoke(t.Context(), r); err != nil {
			t.Error(err)
		}
	}
}

// Go's transport asks for gzip by default, and a proxy that compresses may be unable to pass an upgrade on.
func TestUpgradesAndProbesForbidCompressionLikeCalls(t *testing.T) {
	var mu sync.Mutex
	accepted := map[string]string{}
	proxy := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		accepted[r.URL.Path] = r.Header.Get("Accept-Encoding")
	}))
	defer proxy.Close()
	conn := newHTTPConn(proxy.URL, nil)
	defer conn.Close()

	(&peer{client: conn, base: proxy.URL}).upgrade("")
	_, err := conn.Invoke(t.Context(), Request{Kind: "k", Key: "a", Handler: "h"})
	if err := errors.Join(err, conn.checkReady(t.Context(), proxy.URL)); err != nil {
		t.Fatal(err)
	}

	mu.Lock()
	defer mu.Unlock()
	for _, path := range []string{clientwire.Path, "/readyz", "/v1/entities/k/a/h"} {
		if got := accepted[path]; got != "identity" {
			t.Errorf("%s accepts %q, want identity", path, got)
		}
	}
}
