//go:build integration

package server

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
)

// responseTo returns the status and the body of a response. The line has a method and a URL, and each header a name and a value.
func responseTo(t *testing.T, client *http.Client, line, body string, headers ...string) string {
	t.Helper()
	method, url, _ := strings.Cut(line, " ")
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Close = true
	for _, header := range headers {
		if name, value, _ := strings.Cut(header, ": "); name == "Host" {
			r.Host = value
		} else {
			r.Header.Set(name, value)
		}
	}

	response, err := client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(response.StatusCode, " ", string(text))
}

func wantResponse(t *testing.T, what, got string, status int, texts ...string) {
	t.Helper()
	matches := strings.HasPrefix(got, fmt.Sprint(status, " "))
	for _, text := range texts {
		matches = matches && strings.Contains(got, text)
	}
	if !matches {
		t.Errorf("%s: got %.400s, want status %d and %q", what, got, status, texts)
	}
}

func TestServerWithoutALoginServesOnlyDirectRequests(t *testing.T) {
	t.Parallel()
	config := memoryConfig(t)
	config.Hosts = []string{"shop.example", "host.docker.internal"}
	config.Services.Listen = "127.0.0.1:0"
	config.Hooks = []string{"shop=stripe:" + hookFile(t, "secret")}
	config.Frontends = []Frontend{KAR(KARConfig{})}
	s := startServer(t, config).waitReady()
	defer endAll(t, s)
	ask := func(route string, headers ...string) string {
		return responseTo(t, http.DefaultClient, strings.Replace(route, " ", " http://"+s.Addr(), 1), "1", headers...)
	}

	for _, sign := range []string{"X-Forwarded-For: 192.0.2.1", "Via: 1.1 proxy", "Host: shop.example"} {
		for _, route := range []string{
			"GET /v1/whoami", "POST /v1/entities/tally/a/add", "GET /metrics", "GET /", "GET /ui/", "POST /ui/do",
			"GET /deployments", "GET /subscriptions", "GET /v1/session", "GET /nowhere", "GET /healthz/../v1/whoami",
		} {
			wantResponse(t, route+" with "+sign, ask(route, sign), http.StatusForbidden, "--tokens", "--insecure")
		}
		wantResponse(t, "a poll with "+sign, ask("POST /v1/session", sign, "Holdfast-Poll: open"), http.StatusForbidden, "--tokens")

		for _, probe := range []string{"GET /healthz", "GET /readyz", "GET /health"} {
			wantResponse(t, probe+" with "+sign, ask(probe, sign), http.StatusOK)
		}
		wantResponse(t, "an unsigned webhook with "+sign, ask("POST /v1/hooks/shop", sign), http.StatusUnauthorized)
		services := responseTo(t, http.DefaultClient, "POST http://"+*s.servicesAddress.Load()+"/Unknown/handler", "1", sign)
		wantResponse(t, "the port of services with "+sign, services, http.StatusNotFound)
	}

	wantResponse(t, "an unknown name", ask("GET /v1/whoami", "Host: other.example"), http.StatusForbidden, "--tokens", "--insecure", "--host other.example")
	wantResponse(t, "a probe for an unknown name", ask("GET /readyz", "Host: other.example"), http.StatusForbidden, "--host other.example")
	for n, host := range []string{s.Addr(), "localhost:9", "host.docker.internal:7070"} {
		wantResponse(t, host, ask("POST /v1/entities/tally/a/add", "Host: "+host), http.StatusOK, fmt.Sprint("200 ", n+1))
	}
}

func TestHandlerAtAnUnknownAddressNeedsALoginOrInsecure(t *testing.T) {
	t.Parallel()
	site := accesstest.NewSite(t)
	bearer := "Authorization: Bearer " + site.Token("ada", access.Operate)
	for name, c := range map[string]struct {
		access           Access
		stranger, holder int
	}{
		"nothing":  {Access{}, http.StatusForbidden, http.StatusForbidden},
		"a login":  {Access{Tokens: site.Tokens}, http.StatusUnauthorized, http.StatusOK},
		"Insecure": {Access{Insecure: true}, http.StatusOK, http.StatusOK},
	} {
		config := memoryConfig(t)
		config.Access = c.access
		s := startServer(t, config).waitReady()
		handler := s.Handler()
		own := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			handler.ServeHTTP(w, r.WithContext(context.Background())) // as careless middleware does
		}))

		wantResponse(t, "a stranger with "+name, responseTo(t, own.Client(), "GET "+own.URL+"/v1/whoami", ""), c.stranger)
		wantResponse(t, "a token with "+name, responseTo(t, own.Client(), "GET "+own.URL+"/v1/whoami", "", bearer), c.holder)
		wantResponse(t, "a probe with "+name, responseTo(t, own.Client(), "GET "+own.URL+"/readyz", ""), http.StatusOK)

		own.Close()
		endAll(t, s)
	}
}

func TestTextOfAPanicIsSentByDefaultOnlyWithoutALoginAndInsecure(t *testing.T) {
	t.Parallel()
	site := accesstest.NewSite(t)
	bearer := "Authorization: Bearer " + site.Token("shop", access.Call, "jar/leak")
	for name, c := range map[string]struct {
		access  Access
		verbose *bool
		isSent  bool
	}{
		"nothing":                   {isSent: true},
		"a login":                   {access: Access{Tokens: site.Tokens}},
		"Insecure":                  {access: Access{Insecure: true}},
		"a login and VerboseErrors": {access: Access{Tokens: site.Tokens}, verbose: new(true), isSent: true},
	} {
		config := memoryConfig(t)
		config.App = indiscreet()
		config.Access = c.access
		config.VerboseErrors = c.verbose
		s := startServer(t, config).waitReady()

		for _, how := range []string{`"panic"`, `"plain"`} {
			got := responseTo(t, http.DefaultClient, "POST http://"+s.Addr()+"/v1/entities/jar/a/leak", how, bearer)
			if strings.Contains(got, "hunter2") != c.isSent || errorID.MatchString(got) == c.isSent {
				t.Errorf("%s with %s: got %s", how, name, got)
			}
		}
		endAll(t, s)
	}
}
