//go:build integration

package tenants

import (
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

var _ = fulltest.Waiting()

var theirMarks = []string{"zqkey", theirValue, theirError}

// subjects are all kinds and features that a token with a prefix can have.
var subjects = []string{"cart", "jam", "gate", "order", "queued", "Relay", "feed:inbox", "feed:inbox/endpoints", "event:merge", "view:carts"}

func TestTenantFindsNothingOfAnotherTenant(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		grant   access.Grant
		verbose bool
		hidden  []string // besides the marks of the other tenant
	}{
		"a caller of a verbose server": {access.Grant{Role: access.Call, Prefix: "acme/", Only: subjects}, true, nil},
		"an operator":                  {access.Grant{Role: access.Operate, Prefix: "acme/"}, false, nil},
		"a caller without histories": {access.Grant{Role: access.Call, Prefix: "acme/", Only: []string{
			"cart", "jam", "gate", "order/run", "queued/run", "Relay", "feed:inbox", "event:merge",
		}}, false, []string{ownSecret}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := serve(t, c.verbose)
			marks := append(append([]string{urlSecret}, theirMarks...), c.hidden...)
			found := s.search(s.login("acme", c.grant), marks...).everything()
			if found.wantNone(marks...); found.allowed < 100 {
				t.Errorf("got %d requests that have succeeded, want at least 100", found.allowed)
			}
		})
	}
}

// The operator's search also shows that the marks are planted, and that a search finds them.
func TestOperatorFindsAllButTheSecretsOfURLs(t *testing.T) {
	t.Parallel()
	s := serve(t, false)
	found := s.search(s.operator, append([]string{urlSecret, ownSecret}, theirMarks...)...)
	found.routes(http.MethodGet)
	found.tools()
	for _, table := range []string{"dead_letters", "activities", "entities", "timers", "parked"} {
		found.send(s.operator, "POST /v1/query", `{"sql":"SELECT * FROM `+table+`"}`)
	}
	if dead := found.console(); len(dead) > 0 {
		t.Errorf("got links of the console that lead nowhere: %q", dead)
	}
	for _, page := range []string{"/ui/topics/news", "/ui/feeds/inbox/acme%2F1"} {
		s.operator.want("GET /ui/stuck", "", `href="`+page+`"`)
	}
	found.wantNone(urlSecret)
	for _, mark := range append([]string{ownSecret}, theirMarks...) {
		if len(found.found[mark]) == 0 {
			t.Errorf("no answer has %s", mark)
		}
	}
	metrics := s.search(s.login("prometheus", access.Grant{Role: access.Call, Only: []string{access.Metrics}}), found.marks...)
	metrics.note("GET /metrics", metrics.visitor.want("GET /metrics", "", "holdfast_"), true)
	metrics.routes(http.MethodGet)
	metrics.wantNone(found.marks...)
}

func TestCallerStillLearnsItsOwnPart(t *testing.T) {
	t.Parallel()
	s := serve(t, false)
	tenant := s.login("acme", access.Grant{Role: access.Call, Prefix: "acme/"})
	byKind := s.login("shop", access.Grant{Role: access.Call, Only: []string{"queued/run"}})
	const concealed = "the reason is in the server's log with error_id "
	for _, c := range []struct {
		visitor          visitor
		line, body, want string
	}{
		{tenant, "GET /v1/workflows/queued/acme%2F1", "", `"queued":{"queue":"line","key":"acme","position":1,"why":"concurrency"}}`},
		{s.operator, "GET /v1/workflows/queued/acme%2F1", "", `waits for the parked entity`},
		{byKind, "GET /v1/workflows/queued/acme%2F1", "", `{"text":"waits for","target":{"kind":"order","key":"other/zqkey"}}]`}, // the holder's own step
		{tenant, "GET /v1/workflows/order/acme%2Fpaint", "", `"reason":"painters"`},
		{tenant, "GET /v1/workflows/order/acme%2Fundo", "", `"code":"declined","message":"no; compensation: failed: ` + concealed},
		{tenant, "GET /v1/workflows/order/acme%2Fpass", "", `"the child: declined: no; compensation: failed: ` + concealed},
		{tenant, "GET /v1/workflows/order/acme%2Fquote", "", `"pay: panic: ` + concealed},
		{s.atServices(tenant), "POST /Relay/acme%2F1/do", job{How: "panic", Key: "acme/1"}.json(), `"message":"` + concealed},
		{s.atServices(tenant), "POST /Relay/acme%2F1/do", job{How: "declared", Key: "acme/1"}.json(), `"code":409,"message":"no"`},
		{s.atServices(tenant), "POST /Relay/acme%2F1/do", job{How: "refuse"}.json(), `"code":500,"message":"sold out"`},
	} {
		if _, got := c.visitor.send(c.line, c.body); !strings.Contains(got, c.want) {
			t.Errorf("%s %s: got %s, want %s", c.line, c.body, got, c.want)
		}
	}
	if _, got := s.login("lister", access.Grant{Role: access.Call}).send("GET /v1/workflows/order", ""); strings.Contains(got, ownSecret) || !strings.Contains(got, concealed) {
		t.Errorf("got the list %s, want the reasons of parked runs concealed", got)
	}
}
