package leader

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestFollowerRefusesARequestWhoseCallerHasLeft(t *testing.T) {
	var d Door
	d.opening.Store(new(opening))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if got := d.Do(ctx, new(msg.Request)).Err; got == nil || got.Code != msg.CodeCancelled {
		t.Errorf("got %v, want cancelled", got)
	}
}

// lateBody delays the reads that follow the end of a body until a channel is closed.
type lateBody struct {
	io.ReadCloser
	until <-chan struct{}
	ended bool
}

func (b *lateBody) Read(p []byte) (int, error) {
	if b.ended {
		<-b.until
	}
	n, err := b.ReadCloser.Read(p)
	b.ended = err != nil
	return n, err
}

// The follower's server closes the body of a request when the response begins.
func TestFollowerPassesTheWholeResponseToARequestWithABody(t *testing.T) {
	const repeats = 1 << 20 // each half of the response exceeds the buffers on its way
	doors := newDoors(t)
	begun, begin := context.WithCancel(t.Context())
	doors[0].Open(&Term{Host: endlessHost{}, Frontends: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		half := strings.Repeat(string(body), repeats)
		io.WriteString(w, half)
		<-begun.Done()
		io.WriteString(w, half)
	})})
	follower := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r = r.Clone(r.Context())
		r.Body = &lateBody{ReadCloser: r.Body, until: begun.Done()}
		doors[1].ServeHTTP(w, r)
	}))
	defer follower.Close()
	response, err := follower.Client().Post(follower.URL+"/frontend", "text/plain", strings.NewReader("question"))
	begin()
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	want := int64(2 * repeats * len("question"))
	if got, err := io.Copy(io.Discard, response.Body); got != want || err != nil {
		t.Errorf("got %d bytes, %v, want %d", got, err, want)
	}
}
