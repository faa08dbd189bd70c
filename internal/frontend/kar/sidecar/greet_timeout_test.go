//go:build integration

package sidecar_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: the sidecar draws the right conclusion when an application is silent for the two seconds that a question may take.

func TestServiceNeedsToAnswerNoQuestion(t *testing.T) {
	wantServed(t, nil, callOfService, hasUnknownPath)
}

func TestApplicationThatIsBusyAtTheStartKeepsItsSDK(t *testing.T) {
	t.Parallel()
	var free atomic.Bool
	web := newPort(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.Contains(r.URL.Path, "/A/x"):
			t.Error("got a callback, although kar-sdk has no connection")
		case !free.Load():
			<-r.Context().Done()
			free.Store(true)
		default:
			w.Header().Set("X-Powered-By", "Express")
			_, _ = io.WriteString(w, "Peachy Keen!")
		}
	})
	r := newRig(t, server.KARConfig{})
	p := r.join(&app{}, web.use)
	want(t, p.invoke("x", "one", "[]", "Pragma: async"), 202, "text/plain", "OK")
	livetest.Eventually(t, "the first request times out", free.Load)
	livetest.Eventually(t, "the sidecar asks for a restart", func() bool { return strings.Contains(fmt.Sprint(p.side.Ready()), "kar-sdk has not connected") })
	livetest.Eventually(t, "the attempt is given back", func() bool { return strings.Contains(r.log.String(), "the application is away") })
}
