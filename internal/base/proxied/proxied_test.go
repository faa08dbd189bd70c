package proxied

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestRetryAfterIsSecondsOrADateAndBounded(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"": 0, "-1": 0, "soon": 0, "20": 20 * time.Second, "99999999999999999999": pauseMax,
		"Sun, 01 Mar 2026 12:01:00 GMT": time.Minute, "Sun, 01 Mar 2026 11:00:00 GMT": 0, "Mon, 02 Mar 2026 12:00:00 GMT": pauseMax,
	} {
		if got := RetryAfter(http.Header{"Retry-After": {text}, "Date": {"Sun, 01 Mar 2026 12:00:00 GMT"}}); got != want {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	}
}

func TestRedirectIsFollowedOnlyToTheSameRequest(t *testing.T) {
	first := httptest.NewRequest(http.MethodPost, "/old/v1/k/a%2Fb?delay=1s", nil)
	for line, want := range map[string]bool{
		"POST /v1/k/a%2Fb?delay=1s": true, "GET /v1/k/a%2Fb?delay=1s": false, "POST /v1/k/a/b?delay=1s": false, "POST /v1/k/a%2Fb": false, "POST /login": false,
	} {
		method, path, _ := strings.Cut(line, " ")
		if err := Redirects(nil)(httptest.NewRequest(method, path, nil), []*http.Request{first}); (err == nil) != want {
			t.Errorf("%s: got %v, want to follow: %v", line, err, want)
		}
	}
}
