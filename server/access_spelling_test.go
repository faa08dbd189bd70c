package server

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
)

// Goal: each entrance judges and audits the request that the server carries out. Method: a real server, whose
// audit log is read after each request. Package httpapi tries all routes and spellings.

// wantAudit runs a function, and expects a text in the lines that it adds to the audit log.
func wantAudit(t *testing.T, site *accesstest.Site, want string, do func()) {
	t.Helper()
	before := site.Audit()
	do()
	if got := strings.TrimPrefix(site.Audit(), before); !strings.Contains(got, want) {
		t.Errorf("the audit log got %q, want %s", got, want)
	}
}

// postAs returns the status of a request with the input false, and with the header tenant unless that is empty.
func postAs(h http.Handler, token, path, tenant string) int {
	r := httptest.NewRequest(http.MethodPost, path, strings.NewReader("false"))
	r.Header.Set("Authorization", "Bearer "+token)
	if tenant != "" {
		r.Header.Set("X-Holdfast-Header-Tenant", tenant)
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w.Code
}

func TestOnlyOperatorsReplaceARunInAnySpelling(t *testing.T) {
	site := accesstest.NewSite(t)
	s := serveGuests(t, site, memoryConfig(t))
	starter := site.Token("starter", access.Call, "visit/run")
	binary := holdfast.Dial(s.Addr(), client.WithTLS(site.ClientTLS()), client.WithToken(starter))
	defer binary.Conn().(io.Closer).Close()
	if got := postAs(s.Handler(), site.Token("ada", access.Call), "/v1/workflows/visit/a", ""); got != http.StatusAccepted {
		t.Fatalf("the start got %d", got)
	}
	root := site.Token("root", access.Operate)
	for _, policy := range []string{"replace", "Replace", " REPLACE\t"} {
		query := "?on_conflict=" + url.QueryEscape(policy)
		if got := postAs(s.callsOf("a worker"), "", "/v1/workflows/visit/a"+query, ""); got != http.StatusForbidden {
			t.Errorf("worker, %q: got %d, want 403", policy, got)
		}
		for entrance, h := range map[string]http.Handler{"HTTP": s.Handler(), "site": s.callsOf(partSite)} {
			wantAudit(t, site, "needs the role operate", func() {
				if got := postAs(h, starter, "/v1/workflows/visit/a"+query, ""); got != http.StatusForbidden {
					t.Errorf("%s, %q: got %d, want 403", entrance, policy, got)
				}
			})
		}
		wantAudit(t, site, "needs the role operate", func() {
			_, err := binary.Conn().Invoke(t.Context(), client.Request{Operation: client.Start, Kind: "visit", Key: "a", Body: []byte("false"), OnConflict: policy})
			if refusal, ok := errors.AsType[*client.Error](err); !ok || refusal.Code != "denied" {
				t.Errorf("binary connection, %q: got %v, want denied", policy, err)
			}
		})
		wantAudit(t, site, `"status":202,"path":"/v1/workflows/visit/b","query":"on_conflict=replace"`, func() {
			postAs(s.Handler(), root, "/v1/workflows/visit/b"+query, "")
		})
	}
	if !strings.Contains(site.Audit(), `"status":101`) {
		t.Error("the client has not used the binary connection")
	}
	if runs, err := guestVisit.Runs(s.Client().With(t.Context()), "a"); err != nil || len(runs) != 1 {
		t.Errorf("got %+v, %v; want only the first run", runs, err)
	}
}

// serveTenants serves an application that carries the header tenant.
func serveTenants(t *testing.T, site *accesstest.Site) *runningServer {
	c := memoryConfig(t)
	c.Access = Access(site.Config)
	c.App = holdfast.NewApp("guests", holdfast.Carry("tenant"),
		guestVisit.Handle(func(*holdfast.WorkflowContext, bool) (string, error) { return "", nil }))
	s := startServer(t, c).waitReady()
	t.Cleanup(func() { s.ended <- s.end() })
	return s
}

func TestAuditLogHasTheReasonOfARefusalByTheServer(t *testing.T) {
	site := accesstest.NewSite(t)
	h := serveTenants(t, site).Handler()
	acme, err := access.AddToken(site.Tokens, access.Entry{Name: "acme", Grant: access.Grant{Role: access.Operate, Prefix: "acme/"}})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ token, path, tenant, want string }{
		{acme, "/v1/workflows/visit/acme%2F1", "beta", "may not set the carried header tenant"},
		{acme, "/v1/erase/visit/acme%2F1?children=true", "", "erasing children needs"},
		{acme, "/v1/events/merge", "", "limited to keys that begin with"},
		{site.Token("asker", access.Call, "visit/ask"), "/v1/workflows/visit/a/requests/ask?start=true", "", "limited to visit/ask"},
	} {
		wantAudit(t, site, c.want, func() { postAs(h, c.token, c.path, c.tenant) })
	}
}

func TestCarriedHeaderTakesTabsAndBytesBeyondASCII(t *testing.T) {
	site := accesstest.NewSite(t)
	h := serveTenants(t, site).Handler()
	token := site.Token("ada", access.Call)
	for value, want := range map[string]int{
		"a\tb": 202, "a\u009bb": 202, "caf\xe9": 202, " a ": 202, strings.Repeat("a", 256): 202,
		"a\x1bb": 400, "a\x7fb": 400, strings.Repeat("a", 257): 400,
	} {
		got := postAs(h, token, "/v1/workflows/visit?delay=1h", value)
		if got != want {
			t.Errorf("%q: got %d, want %d", value, got, want)
		}
	}
}

func TestRefusalsOfASiteAreAuditedWithinTheirOwnLimit(t *testing.T) {
	site := accesstest.NewSite(t)
	s := serveTenants(t, site)
	visitors := s.callsOf(partSite)
	allowed := httptest.NewRequest(http.MethodPost, "/v1/workflows/visit/a", strings.NewReader("false"))
	allowed.Header.Set("Holdfast-Reason", "noise")
	w := httptest.NewRecorder()
	visitors.ServeHTTP(w, allowed)
	if w.Code != http.StatusAccepted || site.Audit() != "" {
		t.Errorf("got %d and the lines %q, want 202 and none", w.Code, site.Audit())
	}
	wantAudit(t, site, "may not set the carried header tenant", func() { postAs(visitors, "", "/v1/workflows/visit/b", "beta") })
	const refusals = 1000
	for range refusals {
		postAs(visitors, "", "/v1/workflows/visit/a?on_conflict=replace", "")
	}
	if lines := strings.Count(site.Audit(), "\n"); lines >= refusals {
		t.Errorf("got %d lines, want fewer than %d", lines, refusals)
	}
	wantAudit(t, site, `"status":401`, func() { postAs(s.Handler(), "unknown", "/v1/workflows/visit/a", "") })
}
