//go:build integration

package server

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
)

func TestAllPathsShowAHistoryToTheSameCallers(t *testing.T) {
	site := accesstest.NewSite(t)
	h := serveGuests(t, site, memoryConfig(t)).Handler()
	whole, status := site.Token("whole", access.Call, "visit"), site.Token("status", access.Call, "visit/run")
	want := func(token, method, path, body string, code int, text string, shown bool) {
		t.Helper()
		r, w := httptest.NewRequestWithContext(t.Context(), method, "/v1/workflows/visit/a"+path, strings.NewReader(body)), httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer "+token)
		if h.ServeHTTP(w, r); w.Code != code || strings.Contains(w.Body.String(), text) != shown {
			t.Errorf("%s %s: got %d %s, want %d, and %q shown=%v", method, path, w.Code, w.Body, code, text, shown)
		}
	}
	want(whole, "POST", "/signals/leave", "false", 202, "error", false)
	want(status, "POST", "?wait=1m", "false", 200, "completed", true)
	for path, code := range map[string]int{"/history": 403, "/steps": 403, "?watch&wait=1s": 200} {
		want(whole, "GET", path, "", 200, "false", true)
		want(status, "GET", path, "", code, "false", false)
	}
	want(status, "GET", "?watch&wait=1s", "", 200, `"result":"status"`, true)
	want(whole, "POST", "", "true", 409, "false", true)
	want(status, "POST", "", "true", 409, "false", false)
}
