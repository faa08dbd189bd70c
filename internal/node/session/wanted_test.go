package session_test

import (
	"context"
	"errors"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/node/session"
)

func TestRequestIsNeitherSentNorRepeatedAfterItsContextHasEnded(t *testing.T) {
	h, arrived := newHost(t), make(chan string, 10)
	h.handle = func(_ *session.Conn, _ session.FrameType, body []byte) error {
		arrived <- decoded(t, body).Name
		return nil
	}
	c, failures := h.client(&handler{}), make(chan error, 10)
	ask := func(ctx context.Context, name string) {
		_, err := c.DoWhileWanted(ctx, &remote.Request{Kind: remote.RequestInvoke, Name: name})
		failures <- err
	}
	want := func(name string) {
		t.Helper()
		if got := next(t, arrived); got != name {
			t.Fatalf("the server got the request %q, want %q", got, name)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go ask(ctx, "abandoned")
	want("abandoned")
	cancel()
	ask(ctx, "late")
	for range 2 {
		if err := next(t, failures); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want the error of the context", err)
		}
	}
	go ask(t.Context(), "wanted")
	want("wanted")
	h.cut()
	want("wanted") // repeats keep their order
}
