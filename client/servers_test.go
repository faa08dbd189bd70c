package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// node is a server that counts its requests.
func node(t *testing.T, count *atomic.Int32, handle http.HandlerFunc) string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/readyz" {
			count.Add(1)
		}
		handle(w, r)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func answers(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "5") }

func TestConnectionLeavesANodeThatRefuses(t *testing.T) {
	var first, second atomic.Int32
	stopping := node(t, &first, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	conn := HTTP(strings.Join([]string{"http://" + livetest.FreeAddress(t), stopping, node(t, &second, answers)}, ","))
	for range 3 {
		if _, err := conn.Invoke(t.Context(), Request{Kind: "a", Key: "k", Handler: "h"}); err != nil {
			t.Fatal(err)
		}
	}
	if first.Load() != 1 || second.Load() != 3 {
		t.Errorf("got %d requests at the stopping node and %d at the other, want 1 and 3", first.Load(), second.Load())
	}
}

func TestSlowRequestAtALivingNodeGoesOn(t *testing.T) {
	t.Parallel()
	var first, second atomic.Int32
	slow := node(t, &first, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/readyz" {
			time.Sleep(silentAfter + 200*time.Millisecond) // longer than the first check
		}
		answers(w, r)
	})
	conn := HTTP(slow + "," + node(t, &second, answers))
	if _, err := conn.Invoke(t.Context(), Request{Kind: "a", Key: "k", Handler: "h"}); err != nil {
		t.Fatal(err)
	}
	if first.Load() != 1 || second.Load() != 0 {
		t.Errorf("got %d and %d requests, want only one at the first node", first.Load(), second.Load())
	}
}

func TestOneWrongAddressIsAnError(t *testing.T) {
	_, err := HTTP("http://127.0.0.1:1,ftp://x").Invoke(context.Background(), Request{Kind: "a", Key: "k", Handler: "h"})
	var failure *Error
	if !errors.As(err, &failure) || !strings.Contains(err.Error(), "ftp://x") {
		t.Errorf("got %v, want an error with the address", err)
	}
}
