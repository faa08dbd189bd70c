//go:build integration

package consoletest

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast/internal/api/console"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// losingAnAnswer returns a console whose first action takes effect and fails, as one does whose leader stops before it answers.
// The second one is refused for overload.
func (s *site) losingAnAnswer() *site {
	api := livetest.Direct(s.server.Handler())
	var tries atomic.Int32
	lossy := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var try int32
		if r.Header.Get("Idempotency-Key") != "" {
			try = tries.Add(1)
		}
		switch try {
		case 1:
			api.ServeHTTP(httptest.NewRecorder(), r)
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = io.WriteString(w, `{"error":{"code":"unavailable","message":"the leader has changed"}}`) // the console's own writer does not fail
		case 2:
			w.WriteHeader(http.StatusTooManyRequests)
			_, _ = io.WriteString(w, `{"error":{"code":"resource_exhausted","message":"the server is busy"}}`) // likewise
		default:
			api.ServeHTTP(w, r)
		}
	})
	front := httptest.NewServer(console.New(console.Config{API: lossy, Stopping: s.Context().Done()}))
	s.Cleanup(front.Close)

	behind := *s
	behind.url = front.URL
	return &behind
}

func TestSecondTryOfAnActionWhoseAnswerIsLostHasNoSecondEffect(t *testing.T) {
	t.Parallel()
	s := serve(t, withCards).losingAnAnswer()
	question := s.open("/ui/entities/card/ada").press("Call save", "handler=save&in.input=4111&form=handler+save")

	again := question.confirm("").has("the leader has changed")
	again.has("Call save of card/ada?").has("may have taken effect")
	again.confirm("").has("the server is busy").has("Call save of card/ada?").confirm("").has("Called save").has("Saves: 1")
}
