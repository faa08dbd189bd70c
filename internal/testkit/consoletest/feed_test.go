//go:build integration

package consoletest

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/server"
)

var notices = holdfast.NewFeed[string]("notices")

// goneReceiver returns the URL of a receiver that answers 410, and the option that allows it.
func goneReceiver(t *testing.T) (string, server.Option) {
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusGone) }))
	t.Cleanup(receiver.Close)
	return receiver.URL + "/hush", func(c *server.Config) { c.AllowedEndpoints = []string{receiver.URL + "/"} }
}

func (s *site) switchedOff(key, url string) *site {
	must(0, notices.SetEndpoint(s.client, key, holdfast.Endpoint{URL: url, Secret: "whsec_" + strings.Repeat("hush", 8)}))
	must(notices.Submit(s.client, key, hostile))
	s.until("/v1/feeds/notices", `"state":"off"`)
	return s
}

func TestOperatorFindsAndSteersAnEndpointThatIsOff(t *testing.T) {
	t.Parallel()
	url, allowed := goneReceiver(t)
	s := serve(t, allowed).switchedOff(hostile, url)
	key := func() *view { return s.open("/ui/feeds").isText().follow("&lt;script").isText().lacksHTML("hush") }
	s.open("/ui/").has("1 feed has endpoints that are switched off")
	s.open("/ui/stuck").follow("Show the keys").has("default: off")
	key().has("410").press("Skip the entry…", "").isText().confirm("")
	key().has("0 entries wait").press("Resume…", "").confirm("")
	s.open("/ui/feeds/notices?state=off").has("No key matches")
	s.open("/ui/stuck").lacks("switched off")
	key().press("Pause…", "").confirm("")
	key().press("Replay…", "endpoint=default").confirm("")
	key().has("1 entry waits").press("Replay…", "endpoint=default&after=now").confirm("")
	key().has("0 entries wait").press("Remove…", "").confirm("")
	key().has("The key has none")
	for range 51 {
		must(notices.Submit(s.client, "bob", "note"))
	}
	s.open("/ui/entities/feed-notices/bob").lacks("another process").follow("a key of the feed notices").has("The key has none")
	s.open("/ui/feeds?key=bob").has("51-").follow("Next page").has("1-").lacks("51-").lacks("Next page").press("Erase…", "").confirm("typed=bob")
	s.open("/ui/feeds").lacks("bob")
}

func TestTopicShowsOnlyTheHostOfAURL(t *testing.T) {
	t.Parallel()
	url, allowed := goneReceiver(t)
	s := serve(t, allowed)
	r := must(http.NewRequestWithContext(t.Context(), http.MethodPut, s.url+"/v1/topics/t/subscriptions/s", strings.NewReader(`{"url":"`+url+`?token=sesame"}`)))
	r.Header.Set("Content-Type", "application/json")
	must(0, must(s.browser.Do(r)).Body.Close())
	for _, path := range []string{"/ui/topics/t", "/v1/topics/t"} {
		s.open(path).has(strings.TrimSuffix(url, "/hush")).lacksHTML("hush").lacksHTML("sesame")
	}
}
