package sidecar_test

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

func TestSidecarIsReadyOnlyWithItsServerAndAnApplicationThatAnswers(t *testing.T) {
	t.Parallel()
	var frozen sync.Mutex
	r := newRig(t, server.KARConfig{})
	p := r.join(&app{service: func(w http.ResponseWriter, r *http.Request) {
		frozen.Lock()
		defer frozen.Unlock()
		http.NotFound(w, r)
	}})
	await := func(path string, status int, text string) {
		t.Helper()
		livetest.Eventually(t, path+" has "+text, func() bool {
			response, err := client.Get(p.base + path)
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			body, _ := io.ReadAll(response.Body)
			return response.StatusCode == status && strings.Contains(string(body), text)
		})
	}
	await("/readyz", 200, "OK")
	frozen.Lock()
	await("/readyz", 503, "is not ready: no answer for")
	frozen.Unlock()
	await("/readyz", 200, "OK")
	p.web.Close()
	await("/readyz", 503, "connection refused")
	r.stop()
	await("/readyz", 503, "no connection to the server at "+r.address)
	await("/kar/v1/system/health", 200, "OK")
}
