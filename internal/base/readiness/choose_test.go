package readiness

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
)

// namedServers answer as their names say.
type namedServers struct{}

func (namedServers) RoundTrip(r *http.Request) (*http.Response, error) {
	statuses := map[string]int{"ready": http.StatusOK, "unready": http.StatusServiceUnavailable, "hidden": http.StatusNotFound}
	if status, ok := statuses[r.URL.Host]; ok {
		return &http.Response{StatusCode: status, Body: http.NoBody}, nil
	}
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestListBeginsWithTheFirstServerThatIsReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for list, want := range map[string]string{
			"ready,unready":        "ready,unready",
			"unready,silent,ready": "ready,unready,silent",
			"hidden,ready":         "hidden,ready",
			"silent,unready":       "silent,unready",
		} {
			if got := strings.Join(ReadyFirst(t.Context(), &http.Client{Transport: namedServers{}}, list), ","); got != want {
				t.Errorf("%s: got %s, want %s", list, got, want)
			}
		}
	})
}
