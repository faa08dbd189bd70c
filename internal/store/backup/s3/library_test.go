package s3

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// Goal: a new version of the library does not change the meaning of an answer.

func TestRequestThatIsOnlyAcceptedHasNotSucceeded(t *testing.T) {
	for _, method := range []string{http.MethodGet, http.MethodPut, http.MethodDelete} {
		response := &http.Response{StatusCode: http.StatusAccepted, Header: http.Header{"Etag": {"1"}}, Body: http.NoBody}
		if checkOrigin(httptest.NewRequest(method, "/bucket/a", nil), response) == nil {
			t.Errorf("%s: got no error for the status 202", method)
		}
	}
}
