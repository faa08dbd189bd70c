//go:build integration

package endings

import (
	"compress/gzip"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"
)

// Goal: Remote follows HTTP at a gateway. Method: a handler in front of payments, in virtual time.

func debitOnce(ctx flow, _ void) (void, error) { return debit.Call(ctx, "ann", 1) }

// refuseWith lets the gateway refuse all requests, and returns their count.
func (x *trade) refuseWith(status int, retryAfter, body string) *atomic.Int32 {
	var requests atomic.Int32
	x.fault.Store(new(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.Header().Set("Retry-After", retryAfter)
		http.Error(w, body, status)
	})))
	return &requests
}

// compressIf lets the gateway compress the responses to some requests.
func (x *trade) compressIf(compresses func(*http.Request) bool) {
	handler := x.payments.server.Handler()
	x.fault.Store(new(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !compresses(r) {
			handler.ServeHTTP(w, r)
			return
		}
		plain := httptest.NewRecorder()
		handler.ServeHTTP(plain, r)
		maps.Copy(w.Header(), plain.Header())
		w.Header().Del("Content-Length")
		w.Header().Set("Content-Encoding", "gzip")
		w.WriteHeader(plain.Code)
		packed := gzip.NewWriter(w)
		_, _ = plain.Body.WriteTo(packed)
		_ = packed.Close()
	})))
}

func TestRemotePausesAsLongAsAGatewayAsks(t *testing.T) {
	for name, c := range map[string]struct {
		status           int
		retryAfter, body string
		pause            time.Duration
	}{
		"too many requests":      {429, "7", "slow down", 7 * time.Second},
		"maintenance":            {503, "60", "back soon", time.Minute},
		"an error in JSON":       {429, "7", `{"error":{"code":"rate_limited"}}`, 7 * time.Second},
		"more than five minutes": {429, "86400", "", 5 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			inTrade(t, debitOnce, func(x *trade) {
				x.openShop()
				requests := x.refuseWith(c.status, c.retryAfter, c.body)
				x.submit(order, "1", c.pause-time.Second)
				if got := requests.Load(); got != 1 {
					x.Errorf("got %d requests during the pause, want 1", got)
				}

				x.fault.Store(nil)
				time.Sleep(2 * time.Second)
				x.wantEffects("debit 1")
				x.wantStatus(order, "1", "completed")
			})
		})
	}
}

func TestShortPauseOfAGatewayKeepsTheBackOff(t *testing.T) {
	inTrade(t, debitOnce, func(x *trade) {
		x.openShop()
		requests := x.refuseWith(503, "1", "")
		x.submit(order, "1", 5*time.Minute)
		if got := requests.Load(); got < 20 || got > 30 {
			x.Errorf("got %d requests in five minutes, want about one in 15 seconds", got)
		}
	})
}

func TestRemoteForbidsAGatewayToCompress(t *testing.T) {
	inTrade(t, debitOnce, func(x *trade) {
		x.openShop()
		x.compressIf(func(r *http.Request) bool { return r.Header.Get("Accept-Encoding") != "identity" })
		x.submit(order, "1", time.Second)
		x.wantEffects("debit 1")
		x.wantStatus(order, "1", "completed")
	})
}

func TestRemoteWaitsWhileAGatewayCompressesAllTheSame(t *testing.T) {
	inTrade(t, debitOnce, func(x *trade) {
		x.openShop()
		x.compressIf(func(*http.Request) bool { return true })
		x.submit(order, "1", time.Minute)
		x.wantStatus(order, "1", "running")

		x.fault.Store(nil)
		time.Sleep(20 * time.Second)
		x.wantEffects("debit 1")
		x.wantStatus(order, "1", "completed")
	})
}
