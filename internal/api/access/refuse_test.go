package access_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestAuditLogHasADenialOnlyIfItIsTheAnswer(t *testing.T) {
	for answer, want := range map[string]string{
		"outside the limits":          "outside the limits",
		"payload: outside the limits": "outside the limits",
		"payload":                     "denied by the application",
	} {
		s := accesstest.NewSite(t)
		guard := access.New(s.Config, quiet)
		t.Cleanup(guard.Flush)
		portOf(access.Need{Role: access.Call}, func(w http.ResponseWriter, r *http.Request) {
			_ = access.Deny(r.Context(), "outside the limits")
			w.WriteHeader(access.Failure(w, msg.Errorf(msg.CodeDenied, "%s", answer)).HTTPStatus())
		}).Behind(guard).ServeHTTP(httptest.NewRecorder(), request("POST /", s.Token("ada", access.Call)))
		if got := s.Audit(); !strings.Contains(got, `"error":"`+want+`"`) {
			t.Errorf("%s: got %s, want the error %q", answer, got, want)
		}
	}
}
