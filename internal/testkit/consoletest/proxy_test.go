//go:build integration

package consoletest

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// strictJar drops the cookies that a browser need not keep: RFC 6265, section 6.1.
type strictJar struct{ http.CookieJar }

func (j strictJar) SetCookies(u *url.URL, cookies []*http.Cookie) {
	for _, cookie := range cookies {
		if len(cookie.Raw) <= 4096 {
			j.CookieJar.SetCookies(u, []*http.Cookie{cookie})
		}
	}
}

func inGroups(count int) accesstest.Claims {
	groups := make([]string, count)
	for i := range groups {
		groups[i] = fmt.Sprintf("%08x-5c1e-4b7a-9d3f-0e6a2b8c4d71", count-1-i)
	}
	return accesstest.Claims{"groups": groups}
}

// serveGroups starts a server whose operators are those in the last group of inGroups.
func serveGroups(t *testing.T, provider *accesstest.Provider) *site {
	t.Helper()
	s := serve(t, func(c *server.Config) {
		c.Access.OIDCIssuer, c.Access.OIDCAudience, c.Access.OIDCRoleClaim = provider.URL, accesstest.Audience, "groups"
		c.Access.OIDCGrants = []string{"00000000-5c1e-4b7a-9d3f-0e6a2b8c4d71=operate"}
	})
	s.browser.Jar = strictJar{s.browser.Jar}
	return s
}

// answerTo lets the browser of another site reach this one under the other's address, as a load balancer does.
func (s *site) answerTo(other *site) {
	address := s.server.Addr()
	transport := &http.Transport{DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, address)
	}}
	s.Cleanup(transport.CloseIdleConnections)
	s.url = other.url
	s.browser = &http.Client{Jar: other.browser.Jar, Timeout: patience, Transport: transport}
}

func TestUserInManyGroupsLogsInAtAllNodes(t *testing.T) {
	t.Parallel()
	provider := accesstest.NewProvider(t)
	provider.Extra = inGroups(200)
	s, other := serveGroups(t, provider), serveGroups(t, provider)
	other.answerTo(s)
	s.open("/ui/schedules?" + strings.Repeat("a=%22&", 1000)).follow("Log in with OpenID Connect").has("Log out")
	other.open("/ui/schedules").has("report/hourly")
	for _, groups := range []int{850, 1, 200} {
		s.post("/ui/login", url.Values{"token": {provider.Sign(inGroups(groups))}, "back": {"/ui/schedules"}}).has("report/hourly")
	}
	s.post("/ui/login", url.Values{"token": {provider.Sign(inGroups(900))}}).has("a login at most 45000")
	other.post("/ui/logout", nil).has("Log in with OpenID Connect")
	if left := s.browser.Jar.Cookies(must(url.Parse(s.url + "/ui/"))); len(left) > 0 {
		t.Errorf("%d cookies outlast the login", len(left))
	}
}

func TestForwardedPrefixIsAPathOfThisHost(t *testing.T) {
	t.Parallel()
	handler := http.StripPrefix("/in", serve(t, trustsProxy).server.Handler())
	for prefix, want := range map[string]string{
		"": "/in/ui/", "/": "/in/ui/", "/a/": "/a/in/ui/", "/a, /b.c": "/a/b.c/in/ui/",
		"a": "", "//other.example": "", `/\other.example`: "", "/a/../b": "", "/a;b": "", `/a"`: "", "/" + strings.Repeat("a", 128): "",
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "http://localhost/in/", nil)
		r.Header.Set("X-Forwarded-Prefix", prefix)
		handler.ServeHTTP(w, r)
		if got := w.Header().Get("Location"); got != want || want == "" && !strings.Contains(w.Body.String(), "want a path such as") {
			t.Errorf("%q: got %d to %q, want %q", prefix, w.Code, got, want)
		}
	}
}

// trustsProxy lets a server without a login serve the clients of a proxy.
func trustsProxy(c *server.Config) { c.Access.Insecure = true }

// behindProxy returns the URL of the server below a path of a proxy that serves no other path. It needs trustsProxy.
func (s *site) behindProxy() string {
	proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(s.url)))
	mounted := httptest.NewServer(http.StripPrefix("/below", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set("X-Forwarded-Prefix", "/below")
		// The server closes the body when the response begins. If the proxy has not yet read its end,
		// that cuts the response.
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return // the client has gone
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		proxy.ServeHTTP(w, r)
	})))
	s.Cleanup(mounted.Close)
	return mounted.URL + "/below"
}

// nginxOfGuide returns the directives of the guide for a server or an upstream.
func nginxOfGuide(address string) string {
	guide := regexp.MustCompile("(?s)For nginx:\n\n```nginx\n(.*?)```").FindSubmatch(must(os.ReadFile("../../../docs/guide/how-to/console.md")))[1]
	return strings.ReplaceAll(string(guide), "127.0.0.1:7070", address)
}

// startNginx runs the configuration of the guide before a server, and returns its URL without the prefix.
func startNginx(t *testing.T, address string) string {
	t.Helper()
	listener := livetest.Listen(t)
	livetest.Nginx(t, listener, nginxOfGuide(address))
	return "http://" + listener.Addr().String()
}

func TestConsoleWorksBelowAPrefixOfNginx(t *testing.T) {
	fulltest.Slow(t, "starts nginx")
	t.Parallel()
	provider := accesstest.NewProvider(t)
	provider.Extra = inGroups(200)
	s := serveGroups(t, provider)
	s.url = startNginx(t, s.server.Addr())
	remote := holdfast.Dial(s.url+"/holdfast", client.WithToken(provider.Sign(provider.Extra))).With(t.Context())
	must(write.Call(remote, hostile, "first"))

	s.open("/holdfast/").follow("Log in with OpenID Connect").has("Log out")
	desk := s.open("/holdfast/ui/goto?q=" + url.QueryEscape("desk/"+hostile)).has("first").has("curl '" + s.url + "/holdfast/v1/entities/desk/")
	for _, address := range regexp.MustCompile(`(?:href|src)="(/[^"&]*)"`).FindAllStringSubmatch(desk.html, -1) {
		if got := s.open(address[1]).status; got != http.StatusOK {
			t.Errorf("%s: got status %d", address[1], got)
		}
	}
	stream := must(s.browser.Get(s.url + desk.addressOf("data-events", "")))
	defer stream.Body.Close()
	desk.address = strings.TrimPrefix(desk.address, "/holdfast") // as in the forms
	question := desk.press("Call write", "handler=write&in.input=second").has("Why?")
	if !strings.Contains(question.html, `action="/holdfast/ui/do"`) {
		t.Fatalf("the question lacks the prefix: %s", question.html)
	}
	proxy := s.url
	s.url += "/holdfast"
	question.confirm("").has("Called write")
	s.url = proxy
	for lines := bufio.NewScanner(stream.Body); !strings.Contains(lines.Text(), "second"); {
		if !lines.Scan() || strings.Contains(lines.Text(), `href="/ui/`) || strings.Contains(lines.Text(), `action="/ui/`) {
			t.Fatalf("want the change in the stream, and addresses with the prefix: %q, %v", lines.Text(), lines.Err())
		}
	}
	s.post("/holdfast/ui/logout", nil).has("Log in with OpenID Connect")
}
