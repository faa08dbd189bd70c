package access_test

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
)

// Goal: the invariants of the package. Method: requests to a guarded handler in memory, in virtual
// time where they wait.

var quiet = slog.New(slog.DiscardHandler)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// port answers with the caller and the token that its handler sees. /stream waits for its end.
type port struct {
	*access.Guard
	t       *testing.T
	handler http.Handler
}

func newPort(t *testing.T, c access.Config, need access.Need) *port {
	must(t, c.Validate())
	g := access.New(c, quiet)
	t.Cleanup(g.Flush)
	return &port{g, t, portOf(need, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/stream" {
			<-r.Context().Done()
		}
		if c := access.CallerFrom(r.Context()); c != nil {
			fmt.Fprintf(w, "%s {%s %v}%s%s.", c.Name, c.Role, c.Only, c.Prefix, r.Header.Get("Authorization"))
		}
	}).Behind(g)}
}

// portOf returns a port whose requests all have one need.
func portOf(need access.Need, serve http.HandlerFunc) access.Port[any] {
	return access.Port[any]{
		Parse: func(*http.Request) (any, access.Need) { return nil, need },
		Serve: func(w http.ResponseWriter, r *http.Request, _ any) { serve(w, r) },
	}
}

func request(line, token string) *http.Request {
	method, path, _ := strings.Cut(line, " ")
	r := httptest.NewRequest(method, path, strings.NewReader("payload"))
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	return r
}

func (p *port) want(r *http.Request, prefix string) {
	p.t.Helper()
	w := httptest.NewRecorder()
	p.handler.ServeHTTP(w, r)
	if got := fmt.Sprint(w.Code, " ", w.Body); !strings.HasPrefix(got, prefix) {
		p.t.Errorf("got %q, want %q", got, prefix)
	}
}

func TestNextRequestSeesAChangeOfTheTokensFile(t *testing.T) {
	s := accesstest.NewSite(t)
	p := newPort(t, s.Config, access.Need{})
	first := s.Token("ada", access.Operate)
	must(t, os.Chtimes(s.Tokens, time.Time{}, time.Now().Add(-time.Hour))) // an old file is cached
	p.want(request("GET /", first), "200 ada {operate []}.")
	p.want(request("GET /", ""), "401")
	s.Revoke("ada")
	second := s.Token("ada", access.Operate)
	p.want(request("GET /", first), "401")
	p.want(request("GET /", second), "200")

	valid, _ := os.ReadFile(s.Tokens)
	entries, _ := access.ReadTokens(s.Tokens)
	p.want(request("GET /", entries[0].SHA256), "401")
	for _, member := range []string{`"olny":["a"],`, `"only":[],`, `"only":[""],`, `"certificate":true,`, `}`} {
		s.Write("tokens", append([]byte("{"+member), valid[1:]...))
		p.want(request("GET /", second), "503")
	}
	s.Write("tokens", valid)
	p.want(request("GET /", second), "200")
	must(t, os.Chmod(s.Tokens, 0o644))
	p.want(request("GET /", second), "503")
}

func TestConcurrentChangesOfTheTokensFileAreAllKept(t *testing.T) {
	s := accesstest.NewSite(t)
	var all sync.WaitGroup
	for i := range 5 {
		all.Go(func() { s.Token(fmt.Sprint(i), access.Call) })
	}
	all.Wait()
	if entries, err := access.ReadTokens(s.Tokens); len(entries) != 5 {
		t.Errorf("got %v, %v, want 5 entries", entries, err)
	}
}

func TestStreamEndsWithTheRightOfItsCaller(t *testing.T) {
	for name, end := range map[string]func(*accesstest.Site){
		"revoked": func(s *accesstest.Site) { s.Revoke("ada") },
		"expired": func(*accesstest.Site) { time.Sleep(time.Minute) },
		"demoted": func(s *accesstest.Site) {
			text, _ := os.ReadFile(s.Tokens)
			s.Write("tokens", []byte(strings.Replace(string(text), "operate", "call", 1)))
		},
		"narrowed": func(s *accesstest.Site) {
			text, _ := os.ReadFile(s.Tokens)
			s.Write("tokens", []byte(strings.Replace(string(text), `"operate"`, `"operate","prefix":"a"`, 1)))
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := accesstest.NewSite(t)
			token, err := access.AddToken(s.Tokens, access.Entry{Name: "ada", Grant: access.Grant{Role: access.Operate}, Expires: time.Now().Add(time.Minute)})
			must(t, err)
			p, ended := newPort(t, s.Config, access.Need{Key: "a"}), make(chan bool, 1)
			go func() {
				p.want(request("GET /stream", token), "200")
				ended <- true
			}()
			if time.Sleep(5500 * time.Millisecond); len(ended) > 0 {
				t.Fatal("a valid stream has ended")
			}
			end(s)
			if time.Sleep(time.Second); len(ended) == 0 || !strings.Contains(s.Audit(), "ended in progress") {
				t.Errorf("%s: the stream continues, or its end is not in %q", name, s.Audit())
			}
		})
	}
}

func TestCertificateNeedsItsAuthorityARoleAndTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := accesstest.NewSite(t)
		p := newPort(t, s.Config, access.Need{Role: access.Worker})
		from := func(site *accesstest.Site) *http.Request {
			c, r := site.ClientTLS("w1"), request("GET /", "")
			chains, err := c.Certificates[0].Leaf.Verify(x509.VerifyOptions{Roots: c.RootCAs})
			must(t, err)
			r.TLS = &tls.ConnectionState{VerifiedChains: chains}
			return r
		}
		own := from(s)
		p.want(own, "401")
		s.Admit("w1", access.Worker)
		p.want(own, "200 w1")
		p.want(from(accesstest.NewSite(t)), "401")
		time.Sleep(25 * time.Hour)
		p.want(own, "401")
	})
}

// exposed is a loopback listener that claims to be on the network.
type exposed struct{ net.Listener }

func (exposed) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv6zero, Port: 7070} }

func TestPortBeyondLoopbackNeedsTLSAndALogin(t *testing.T) {
	s := accesstest.NewSite(t)
	for _, c := range []struct {
		access.Config
		ok bool
	}{
		{access.Config{}, false},
		{access.Config{Tokens: s.Tokens}, false},
		{access.Config{TLSCert: s.TLSCert, TLSKey: s.TLSKey}, false},
		{access.Config{TLSCert: s.TLSCert, TLSKey: s.TLSKey, Tokens: s.Tokens + ".missing"}, false},
		{access.Config{Insecure: true}, true},
		{s.Config, true},
	} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		var log strings.Builder
		_, err = access.New(c.Config, slog.New(slog.NewTextHandler(&log, nil))).Secure(exposed{l})
		if l.Close(); (err == nil) != c.ok || strings.Contains(log.String(), "WARN") != c.Insecure {
			t.Errorf("%+v: got %v and the log %q", c, err, &log)
		}
	}
}

func TestPublicPortBeyondLoopbackNeedsTLS(t *testing.T) {
	s := accesstest.NewSite(t)
	for _, c := range []access.Config{{}, {Tokens: s.Tokens}, {TLSCert: s.TLSCert, TLSKey: s.TLSKey}, {Insecure: true}} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		var log strings.Builder
		_, err = access.New(c, slog.New(slog.NewTextHandler(&log, nil))).SecurePublic(exposed{l})
		if l.Close(); (err == nil) != (c.HasTLS() || c.Insecure) || strings.Contains(log.String(), "WARN") != c.Insecure {
			t.Errorf("%+v: got %v and the log %q", c, err, &log)
		}
	}
}

func TestAuditLogHasEachChangeAndCountsFloods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := accesstest.NewSite(t)
		p, ada, bob := newPort(t, s.Config, access.Need{Audited: true}), s.Token("ada", access.Operate), s.Token("bob", access.Call)
		for i := range 310 {
			p.want(request("POST /?access_token="+ada, "holdfast_wrong"), "401")
			p.want(request("POST /?find=payload&problem=payload", ada), "200")
			p.want(request(fmt.Sprint("GET /v1/backups/", i), ada), "200")
		}
		p.want(request("POST /", bob), "403")
		time.Sleep(61 * time.Second)
		for text, want := range map[string]int{
			`"status":401`: 300, `"omitted":10}`: 1, `"POST","status":200`: 310, `"GET"`: 1, `"omitted":309}`: 1, `"caller":"bob"`: 1,
			"payload": 0, "holdfast_": 0,
		} {
			if got := strings.Count(s.Audit(), text); got != want {
				t.Errorf("got %s %d times, want %d", text, got, want)
			}
		}
	})
}

func TestChangesThroughTheConsoleAreAuditedWithoutALogin(t *testing.T) {
	s := accesstest.NewSite(t)
	p, r := newPort(t, access.Config{AuditLog: s.AuditLog}, access.Need{Role: access.Call}), request("POST /", "")
	p.want(r, "200")
	r.Header.Set("Holdfast-Via", "console")
	p.want(r, "200")
	if got := s.Audit(); strings.Count(got, "\n") != 1 || !strings.Contains(got, `"via":"console"`) {
		t.Errorf("got %q, want the line of the console", got)
	}
}

func TestOIDCTokenNeedsSignatureIssuerAudienceTimeAndRole(t *testing.T) {
	type claims = accesstest.Claims
	provider := accesstest.NewProvider(t)
	config := access.Config{OIDCIssuer: provider.URL, OIDCAudience: accesstest.Audience}
	p := newPort(t, config, access.Need{Anyone: true})
	want := func(c claims, answer string) {
		t.Helper()
		p.want(request("GET /", provider.Sign(c)), answer)
	}
	p.want(request("GET /", accesstest.NewProvider(t).Sign(claims{"iss": provider.URL})), "401")
	p.want(request("GET /", "eyJhbGciOiJub25lIn0."+strings.Split(provider.Sign(nil), ".")[1]+"."), "401") // alg none
	want(nil, "200 oidc:ada {operate []}.")
	for _, c := range []claims{{"iss": "https://other.example"}, {"aud": "other"}, {"exp": 1}, {"exp": nil}, {"sub": ""}} {
		want(c, "401")
	}
	for _, roles := range []any{nil, "do not operate", []any{claims{}, "guest"}} {
		want(claims{"roles": roles}, "403")
	}

	config.OIDCRoleClaim, config.OIDCNameClaim, config.OIDCGrants = "realm.groups", "email", []string{"cn=shop=call:cart,topic:a/read"}
	p = newPort(t, config, access.Need{Anyone: true})
	c := claims{"realm": claims{"groups": []string{"operate", "cn=shop"}}, "email": "a@b.example"}
	want(c, "401")
	c["email_verified"] = true
	want(c, "200 oidc:a@b.example {call [cart topic:a/read]}.")

	config.OIDCIssuer += "/down"
	p = newPort(t, config, access.Need{Anyone: true})
	want(c, "503")
}

// BenchmarkToken measures the cost of a login with a token.
func BenchmarkToken(b *testing.B) {
	s := accesstest.NewSite(b)
	r, w := request("POST /", s.Token("ada", access.Call)), httptest.NewRecorder()
	_ = os.Chtimes(s.Tokens, time.Time{}, time.Now().Add(-time.Hour))
	h := portOf(access.Need{Role: access.Call}, func(http.ResponseWriter, *http.Request) {}).Behind(access.New(s.Config, quiet))
	b.ReportAllocs()
	for b.Loop() {
		h.ServeHTTP(w, r)
	}
}

func TestLongParametersHideNoOtherAndTheAuditLineIsBounded(t *testing.T) {
	for _, c := range []struct {
		pairs, bytes int
		want         string
	}{{1, 400, "on_conflict=replace"}, {50, 5000, "on_conflict=replace"}, {4000, 1, `"query"`}} {
		values := url.Values{"on_conflict": {"replace"}}
		for i := range c.pairs {
			values.Set(fmt.Sprint("delay", i), strings.Repeat("0", c.bytes))
			values.Set(fmt.Sprint("wait", i), strings.Repeat("0", c.bytes))
		}
		s := accesstest.NewSite(t)
		newPort(t, s.Config, access.Need{}).want(request("POST /?"+values.Encode(), s.Token("ada", access.Operate)), "200")
		if got := s.Audit(); !strings.Contains(got, c.want) || len(got) > 9000 {
			t.Errorf("%+v: got %d bytes: %s", c, len(got), got)
		}
	}
}
