//go:build integration && unix

package cli

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func TestCommandsTakeNoAnswerOfNginxForThatOfTheServer(t *testing.T) {
	fulltest.Slow(t, "starts nginx")
	server := httptest.NewServer(httpapi.New(httpapi.Config{Door: always(msg.Reply{Found: true})}))
	defer server.Close()
	nginx := func(directives string) string {
		listener := livetest.Listen(t)
		livetest.Nginx(t, listener, directives)
		return listener.Addr().String()
	}
	for address, want := range map[string]string{
		nginx("return 301 " + server.URL + "$request_uri;"): "redirects the request to " + server.URL,
		nginx("return 308 " + server.URL + "$request_uri;"): "",
		nginx("default_type text/html; return 200 Hello;"):  "a page of HTML",
		nginx("return 404;"): "HTTP 404",
	} {
		for _, line := range []string{"delete account a", "parked resume account a"} {
			if got := runAt(t, address, "", strings.Fields(line)...); (got.code == 0) != (want == "") || !strings.Contains(got.stderr, want) {
				t.Errorf("%s: got %+v, want the error %q", line, got, want)
			}
		}
	}
	for _, directives := range []string{"return 502;", "add_header Retry-After 300 always; return 429;"} {
		if got := runAt(t, nginx(directives)+","+server.URL, "", "whoami"); got.code != 0 {
			t.Errorf("%s: got %+v, want the answer of the second address", directives, got)
		}
	}
}
