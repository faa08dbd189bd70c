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
func (s *site) losingAnAnswer() *site {
	api := livetest.Direct(s.server.Handler())
	var hasLost atomic.Bool
	lossy := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Idempotency-Key") == "" || hasLost.Swap(true) {
			api.ServeHTTP(w, r)
			return
		}
		api.ServeHTTP(httptest.NewRecorder(), r)
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = io.WriteString(w, `{"error":{"code":"unavailable","message":"the leader has changed"}}`) // the console's own writer does not fail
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
	again.confirm("").has("Called save").has("Saves: 1")
}
