//go:build integration

package consoletest

import (
	"encoding/json"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/server"
)

// bearer is a transport that adds a token to each request.
type bearer string

func (b bearer) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+string(b))
	return http.DefaultTransport.RoundTrip(r)
}

// as returns the site for the holder of a token.
func (s *site) as(token string) *site {
	other := *s
	other.browser = &http.Client{Transport: bearer(token), Timeout: patience}
	return &other
}

// pathsAbout returns the paths that can be read, by the server's own description, for some runs and entities.
func (s *site) pathsAbout(refs ...msg.Ref) map[string]bool {
	var described struct {
		Paths map[string]map[string]json.RawMessage
	}
	if err := json.Unmarshal([]byte(s.open("/openapi.json").html), &described); err != nil {
		s.Fatal(err)
	}

	paths := map[string]bool{"/metrics": true}
	for _, ref := range refs {
		// The description leaves out the kinds that Remote adds.
		for _, suffix := range []string{"", "/_details", "/reminders"} {
			paths["/v1/entities/"+ref.String()+suffix] = true
		}
	}
	for pattern, methods := range described.Paths {
		for _, ref := range refs {
			path := strings.NewReplacer("purchase", ref.Kind, "{kind}", ref.Kind, "{name}", ref.Kind, "{key}", ref.Key, "{id}", ref.Key, "{step}", "1").Replace(pattern)
			if methods["get"] != nil && !strings.Contains(path, "{") {
				paths[path] = true
			}
		}
	}
	return paths
}

func TestOnlyOperatorsSeeTheAddressOfAnotherApplication(t *testing.T) {
	t.Parallel()
	p := servePartner(t)
	address := must(url.Parse(p.url)).Host
	file := filepath.Join(t.TempDir(), "tokens")
	operate := must(access.AddToken(file, access.Entry{Name: "ann", Grant: access.Grant{Role: access.Operate}}))
	call := must(access.AddToken(file, access.Entry{Name: "web", Grant: access.Grant{Role: access.Call}}))
	s := serve(t, p.caller, func(c *server.Config) {
		c.Access.Tokens = file
		c.VerboseErrors = new(false) // The default on a loopback address shows all texts to every caller.
	}).as(operate)
	caller := s.as(call)

	must(purchases.Submit(s.client, "child", "child"))
	s.until("/v1/entities/remote.partner", "crate-waits")
	p.fail()
	must(purchases.Submit(s.client, "call", "call"))
	must(purchases.Submit(s.client, "late", "child"))

	to := msg.Remote{Name: "partner"}
	refs := []msg.Ref{
		to.RemoteOutboxOf(msg.Ref{Kind: "purchase", Key: "call"}, msg.Ref{Kind: "purse", Key: "call"}),
		to.RemotePollerOf(msg.Ref{Kind: "crate", Key: "child"}, 0),
		{Kind: to.RemoteChildKind("crate"), Key: "child"},
		{Kind: to.RemoteChildKind("crate"), Key: "late"},
	}
	for _, id := range []string{"call", "child", "late"} {
		s.until("/v1/workflows/purchase/"+id, address)
		caller.open("/v1/workflows/purchase/" + id).has("error_id")
		refs = append(refs, msg.Ref{Kind: "purchase", Key: id})
	}
	paths := s.pathsAbout(refs...)
	if !paths["/v1/workflows/purchase/call/history"] || !paths["/v1/waiting"] {
		t.Fatalf("got the paths %v, want histories and lists among them", paths)
	}

	for path := range paths {
		caller.open(path).lacks(address)
	}

	// The history keeps the failed attempts of some steps.
	p.isDown.Store(false)
	s.until("/v1/workflows/purchase/call", `"completed"`)
	for path := range paths {
		caller.open(path).lacks(address)
	}
}
