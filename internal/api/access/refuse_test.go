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
	for isAnswer, want := range map[bool]string{true: "outside the limits", false: "denied by the application"} {
		s := accesstest.NewSite(t)
		guard := access.New(s.Config, quiet)
		t.Cleanup(guard.Flush)
		portOf(access.Need{Role: access.Call}, func(w http.ResponseWriter, r *http.Request) {
			answer := access.Deny(r.Context(), "outside the limits")
			if !isAnswer {
				answer = msg.Errorf(msg.CodeDenied, "payload")
			}
			w.WriteHeader(access.Failure(w, answer).HTTPStatus())
		}).Behind(guard).ServeHTTP(httptest.NewRecorder(), request("POST /", s.Token("ada", access.Call)))
		if got := s.Audit(); !strings.Contains(got, `"error":"`+want+`"`) {
			t.Errorf("got %s, want the error %q", got, want)
		}
	}
}
