package client

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg/crossing"
)

// Go's transport repeats a request with an idempotency key whose connection has broken, and shows only the second response.
func TestRefusalHidesNoCopyThatMayHaveArrived(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) == 2 {
			panic(http.ErrAbortHandler)
		}
		w.WriteHeader(http.StatusTooManyRequests)
	}))
	defer server.Close()

	conn := HTTP(server.URL)
	for n, want := range []bool{false, true, false} {
		_, err := conn.Invoke(t.Context(), Request{Kind: "account", Key: "a", Handler: "charge", IdempotencyKey: "k", Crossing: new(crossing.Marks)})
		if failure, ok := errors.AsType[*Error](err); !ok || !failure.InTransit || failure.Unknown != want {
			t.Errorf("attempt %d: got %#v, want an error in transit with Unknown %t", n+1, err, want)
		}
	}
}

func TestEndedAttemptMayHaveArrivedOnlyIfItHadAConnection(t *testing.T) {
	for _, connects := range []bool{false, true} {
		ctx, cancel := context.WithCancel(t.Context())
		server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			cancel()
			<-r.Context().Done()
		}))
		returned := make(chan struct{})
		transport := new(http.Transport)
		if !connects {
			transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
				cancel()
				<-returned
				return nil, net.ErrClosed
			}
		}

		conn := HTTP(server.URL, WithHTTPClient(&http.Client{Transport: transport}))
		_, err := conn.Invoke(ctx, Request{Kind: "account", Key: "a", Handler: "charge", IdempotencyKey: "k", Crossing: new(crossing.Marks)})
		close(returned)
		server.Close()

		if failure, ok := errors.AsType[*Error](err); !ok || !failure.InTransit || failure.Unknown != connects {
			t.Errorf("got %v, want an error in transit with Unknown %t", err, connects)
		}
	}
}
