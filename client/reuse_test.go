package client

// Goal: a connection keeps no memory of its caller, who overwrites its strings after each call.

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/internal/testkit/reusetest"
)

func TestOverwrittenTokenDoesNotGetTheLoginOfAnEarlierOne(t *testing.T) {
	var memory reusetest.Memory
	token := memory.String("ada")
	s := (&standIn{name: "a"}).start(t)
	call := way(t, s.URL, WithTokenSource(func(context.Context) (string, error) { return token, nil }))
	livetest.Eventually(t, "a binary connection", func() bool { return call(nil) == "a frameBearer ada" })

	memory.Overwrite()

	if got := call(nil); !strings.HasSuffix(got, "Bearer ###") {
		t.Errorf("got %q, want the login of the new token", got)
	}
}

func TestDialCopiesItsAddressAndToken(t *testing.T) {
	var memory reusetest.Memory
	s := (&standIn{name: "a"}).start(t)
	call := way(t, memory.String(s.URL), WithToken(memory.String("ada")))

	memory.Overwrite()

	if got := call(nil); !strings.HasSuffix(got, "Bearer ada") {
		t.Errorf("got %q, want the login of ada", got)
	}
}

// earlyTransport answers before it has read a request.
type earlyTransport struct{ request *http.Request }

func (e *earlyTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	e.request = r
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody, Request: r}, nil
}

func TestTransportMayReadARequestAfterTheCall(t *testing.T) {
	var m reusetest.Memory
	var transport earlyTransport
	ctx := WithTracestate(WithTraceparent(t.Context(), m.String("parent")), m.String("state"))
	_, err := HTTP("127.0.0.1:1", WithHTTPClient(&http.Client{Transport: &transport})).Invoke(ctx, Request{
		Kind: m.String("box"), Key: m.String("ada"), Handler: m.String("put"), Body: m.Bytes("book"), ContentType: m.String("text/plain"),
		IdempotencyKey: m.String("once"), Reason: m.String("asked"), Header: map[string]string{m.String("tenant"): m.String("acme")},
	})
	if err != nil {
		t.Fatal(err)
	}

	m.Overwrite()

	var sent strings.Builder
	_, _ = io.WriteString(&sent, transport.request.URL.Path+Traceparent(ctx)+Tracestate(ctx))
	if err := transport.request.Write(&sent); err != nil || strings.Contains(sent.String(), "#") {
		t.Errorf("got %v, and the request:\n%s", err, &sent)
	}
}
