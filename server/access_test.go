package server

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/session"
)

// Goal: each caller can do what its role allows and nothing else, and handlers know its name.
// Method: real servers with TLS, and an application that replies with the name.

var (
	guestbooks = holdfast.NewEntity[tally]("book")
	signBook   = holdfast.NewUpdate[holdfast.Void, string](guestbooks, "sign")
	guestVisit = holdfast.NewWorkflow[bool, string]("visit")
	guestLeave = holdfast.NewSignal[bool](guestVisit, "leave")
)

func guestApp() *holdfast.App {
	return holdfast.NewApp("guests",
		holdfast.Intercept(func(ctx context.Context, info holdfast.InvocationInfo, next func(context.Context) error) error {
			if info.Caller == "mallory" {
				return holdfast.ErrDenied
			}
			return next(ctx)
		}),
		signBook.Handle(holdfast.NoInput(func(ctx *holdfast.UpdateContext[tally]) (string, error) { return ctx.Caller(), nil })),
		guestVisit.Handle(func(ctx *holdfast.WorkflowContext, again bool) (string, error) {
			if again {
				return guestVisit.Tail(ctx, ctx.ID(), false)
			}
			_, err := guestLeave.Receive(ctx).Await(ctx)
			return ctx.Caller(), err
		}))
}

func serveGuests(t *testing.T, site *accesstest.Site, c Config) *runningServer {
	c.App, c.Access, c.Partitions, c.Frontends = guestApp(), Access(site.Config), 4, []Frontend{KAR(KARConfig{})}
	s := startServer(t, c).waitReady()
	t.Cleanup(func() { s.ended <- s.end() })
	return s
}

func (r *runningServer) dialAs(secure *tls.Config, token string) *holdfast.ClientContext {
	c := holdfast.Dial(r.Addr(), client.WithTLS(secure), client.WithToken(token))
	r.t.Cleanup(func() { c.Conn().(io.Closer).Close() })
	return c.With(r.t.Context())
}

// statusAs sends a request that does not wait.
func statusAs(h http.Handler, token, line string) int {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	method, path, _ := strings.Cut(line, " ")
	r, w := httptest.NewRequestWithContext(ctx, method, path, nil), httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer "+token)
	h.ServeHTTP(w, r)
	return w.Code
}

func TestEveryDocumentedPathRefusesStrangersAndTokensForOtherKinds(t *testing.T) {
	site := accesstest.NewSite(t)
	s := serveGuests(t, site, memoryConfig(t))
	var document struct{ Paths map[string]map[string]any }
	if err := json.Unmarshal(httpapi.OpenAPI(s.program.Describe(), ""), &document); err != nil || len(document.Paths) < 30 {
		t.Fatal(len(document.Paths), err)
	}
	h, placeholder := s.Handler(), regexp.MustCompile(`{\w+}`)
	tokens := map[string]int{"": 401, "wrong": 401, site.Token("other", access.Operate, "other"): 403, site.Token("worker", access.Worker): 403}
	for path, methods := range document.Paths {
		delete(methods, "parameters")
		for method := range methods {
			for token, want := range tokens {
				if path == "/healthz" || path == "/readyz" || path == "/v1/whoami" && want == 403 {
					want = 200
				}
				if got := statusAs(h, token, strings.ToUpper(method)+" "+placeholder.ReplaceAllString(path, "book")); got != want {
					t.Errorf("%s %s: got %d, want %d", method, path, got, want)
				}
			}
		}
	}
}

// rightsOfOtherApplications continues the table of the next test with the requests that Remote sends.
var rightsOfOtherApplications = map[string]string{
	"POST /v1/entities/book/a/sign?remote=true":                  "call keeper kind handler",
	"POST /v1/workflows/visit/a?remote=true&on_conflict=replace": "keeper",
	"POST /v1/workflows/visit/a/cancel?remote=true&start=k":      "keeper",
	"POST /v1/workflows/visit/a/cancel?start=k":                  "keeper",
	"POST /v1/await/visit":                                       "call keeper kind handler",
	"POST /v1/await/other":                                       "call",
	"POST /v1/await/event:book":                                  "call",
}

func TestRolesAndLimitsAllowExactlyTheirRequests(t *testing.T) {
	site := accesstest.NewSite(t)
	h := serveGuests(t, site, memoryConfig(t)).Handler()
	tokens := map[string]string{
		"root": site.Token("root", access.Operate), "call": site.Token("call", access.Call), "worker": site.Token("worker", access.Worker),
		"keeper":  site.Token("keeper", access.Operate, "book", "visit"),
		"kind":    site.Token("kind", access.Call, "book", "visit"),
		"handler": site.Token("handler", access.Call, "book/sign", "visit/run"),
		"extra":   site.Token("extra", access.Call, "topic:book/publish", "event:book", access.Metrics),
	}
	promise := func(kind string) string {
		return "POST /v1/promises/" + msg.PromiseID{Target: msg.Ref{Kind: kind, Key: "a"}, Run: 1, Step: 1}.String() + "/resolve"
	}
	rights := map[string]string{
		"POST /v1/cluster/files/claim":                   "",
		"POST /v1/entities/book/a/sign":                  "call keeper kind handler",
		"POST /v1/entities/b%6Fok/a%2Fb/sign/send":       "call keeper kind handler",
		"POST /v1/entities/book/a%2Fsign/send":           "call keeper kind",
		"POST /v1/entities/book%2Fsign/a/b":              "call",
		"POST /v1/entities/book/../other/a/sign":         "",
		"POST /v1/entities/books/a/sign":                 "call",
		"GET /v1/entities/event:book":                    "call",
		"GET /v1/entities/":                              "call",
		"GET /v1/entities/book/a":                        "call keeper kind",
		"DELETE /v1/entities/book/a":                     "keeper",
		"POST /v1/workflows/visit/a":                     "call keeper kind handler",
		"POST /v1/workflows/visit/a?on_conflict=replace": "keeper",
		"GET /v1/workflows/visit/a?watch":                "call keeper kind handler",
		"POST /v1/workflows/visit/a/signals/leave":       "call keeper kind",
		"POST /v1/workflows/visit/a/terminate":           "keeper",
		promise("visit"):                                 "call keeper kind",
		promise("other"):                                 "call",
		"POST /v1/events/book":                           "call extra",
		"POST /v1/topics/book":                           "call extra",
		"GET /v1/topics/book/events":                     "call",
		"PUT /v1/topics/book/subscriptions/a":            "",
		"GET /v1/dead-letters":                           "",
		"GET /v1/dead-letters?kind=book":                 "keeper",
		"GET /v1/dead-letters?kind=book&kind=other":      "",
		"POST /v1/bulk/workflows/cancel?name=visit":      "keeper",
		"POST /v1/bulk/workflows/cancel?kind=visit":      "",
		"GET /v1/workflows?name=visit&is=active":         "keeper",
		"GET /v1/workflows?is=active":                    "",
		"GET /v1/schedules/visit/a":                      "keeper",
		"POST /v1/schedules/visit/a/pause":               "keeper",
		"POST /v1/schedules/visit/a/resume":              "keeper",
		"POST /v1/schedules/visit/a/run":                 "keeper",
		"POST /v1/schedules/visit/a/run-if-idle":         "keeper",
		"POST /v1/schedules/other/a/run-if-idle":         "",
		"POST /v1/query":                                 "",
		"GET /v1/backups/a":                              "",
		"GET /v1/session":                                "worker",
		"GET /v1/s%65ssion":                              "",
		"GET /v1/demand":                                 "call extra",
		"GET /metrics":                                   "call extra",
		"GET /healthz/../metrics":                        "",

		"POST /v1/workflows/visit/a?on_conflict=reject_if_open":  "call keeper kind handler",
		"POST /v1/workflows/visit/a?on_conflict=renew_if_failed": "call keeper kind handler",
	}
	maps.Copy(rights, rightsOfOtherApplications)

	for line, allowed := range rights {
		for name, token := range tokens {
			got := statusAs(h, token, line)
			if want := name == "root" || slices.Contains(strings.Fields(allowed), name); got == 401 || (got != 403) != want {
				t.Errorf("%s by %s: got %d, want allowed=%v", line, name, got, want)
			}
		}
	}
}

func TestRefusalNamesTheMissingLimitOnlyFromTheRequest(t *testing.T) {
	site := accesstest.NewSite(t)
	h := serveGuests(t, site, memoryConfig(t)).Handler()
	caller := site.Token("caller", access.Call, "visit/run")
	operator := site.Token("operator", access.Operate, "book")

	for _, c := range []struct{ token, path, want string }{
		{caller, "/v1/workflows/visit/a/signals/leave", `needs the limit \"visit/leave\"`},
		{caller, "/v1/workflows/visit/a/signals/undeclared", `needs the limit \"visit/undeclared\"`},
		{caller, "/v1/entities/book/a/sign", `needs the limit \"book/sign\"`},
		{operator, "/v1/workflows/visit/a/terminate", "needs more"},
	} {
		r, w := httptest.NewRequestWithContext(t.Context(), http.MethodPost, c.path, nil), httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer "+c.token)
		h.ServeHTTP(w, r)
		if w.Code != http.StatusForbidden || !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("%s: got %d %s, want 403 with %s", c.path, w.Code, w.Body, c.want)
		}
	}
}

// The table of rights relies on these filters.
func TestFilteredListsShowNothingOfOtherKinds(t *testing.T) {
	t.Parallel()
	c := memoryConfig(t)
	c.App = holdfast.NewApp("guests",
		signBook.Handle(holdfast.NoInput(func(*holdfast.UpdateContext[tally]) (string, error) { panic("torn") })),
		guestVisit.Handle(func(ctx *holdfast.WorkflowContext, parks bool) (string, error) {
			if signBook.Send(ctx, "a", holdfast.None); parks {
				panic("lost")
			}
			return "", ctx.Sleep(time.Hour)
		}))
	s := startServer(t, c).waitReady()
	defer s.end()
	s.ask("POST", "/v1/workflows/visit/a", "true")
	s.ask("POST", "/v1/workflows/visit/b", "false")
	for list, kind := range map[string]string{"workflows?name=": "visit", "timers?kind=": "visit", "parked?kind=": "visit", "dead-letters?kind=": "book"} {
		s.eventually("/v1/"+list+kind, kind)
		known := map[string]string{"visit": "book", "book": "visit"}[kind]
		if status, got := s.ask("GET", "/v1/"+list+known, ""); status != 200 || strings.Contains(got, kind) {
			t.Errorf("%s%s: got %d %s", list, known, status, got)
		}
		for _, other := range []string{"a", kind[:3], "z"} {
			if status, got := s.ask("GET", "/v1/"+list+other, ""); status != 404 {
				t.Errorf("%s%s: got %d %s", list, other, status, got)
			}
		}
	}
}

// wantCaller checks the name that handlers in all partitions see, and that no other token with limits
// reads the results.
func wantCaller(t *testing.T, c, other *holdfast.ClientContext, want string) {
	t.Helper()
	for i := range 8 {
		sent, err := signBook.Submit(c, fmt.Sprint(i), holdfast.None)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := sent.Await(c); got != want {
			t.Fatalf("got %q, %v, want %s", got, err, want)
		}
		if got, err := sent.Await(other); !errors.Is(err, holdfast.ErrDenied) {
			t.Fatalf("another caller got %q, %v", got, err)
		}
	}
}

func TestCallerReachesHandlersAndSurvivesARestart(t *testing.T) {
	site, config := accesstest.NewSite(t), Config{DataDir: t.TempDir()}
	s := serveGuests(t, site, config)
	ada := s.dialAs(site.ClientTLS(), site.Token("ada", access.Call, "book/sign", "visit/run"))
	mallory := s.dialAs(site.ClientTLS(), site.Token("mallory", access.Call, "book"))
	wantCaller(t, ada, mallory, "ada")
	if _, err := signBook.Call(mallory, "m", holdfast.None); !errors.Is(err, holdfast.ErrDenied) || !strings.Contains(site.Audit(), "/book/m/sign") {
		t.Errorf("got %v, want the refusal of the interceptor, also in %s", err, site.Audit())
	}
	forged := client.Request{Kind: "book", Key: "a", Handler: "sign", Header: map[string]string{":caller": "ada"}}
	if reply, err := s.conn.Invoke(t.Context(), forged); err == nil {
		t.Errorf("a client has set its name: %s", reply.Body)
	}
	run, err := guestVisit.Submit(ada, "a", true)
	if s.ended <- s.end(); err != nil {
		t.Fatal(err)
	}
	s = serveGuests(t, site, config)
	leave := client.Request{Operation: client.Signal, Kind: "visit", Key: "a", Handler: "leave", Body: []byte("true")}
	if _, err := s.conn.Invoke(t.Context(), leave); err != nil {
		t.Fatal(err)
	}
	if got, err := run.Await(s.Client().With(t.Context())); got != "ada" {
		t.Errorf("got %q, %v, want ada", got, err)
	}
}

func TestCertificateIsReadAgainAndKeptWhileItsFilesDisagree(t *testing.T) {
	site := accesstest.NewSite(t)
	s := serveGuests(t, site, memoryConfig(t))
	serial := func() string {
		c := http.Client{Transport: &http.Transport{TLSClientConfig: site.ClientTLS(), ForceAttemptHTTP2: true, DisableKeepAlives: true}}
		response, err := c.Get("https://" + s.Addr() + "/healthz")
		if err != nil || response.ProtoMajor != 2 {
			t.Fatal(response, err)
		}
		response.Body.Close()
		return response.TLS.PeerCertificates[0].SerialNumber.String()
	}
	first := serial()
	if site.Write("localhost.key", nil); serial() != first {
		t.Error("the certificate has changed without a key")
	}
	if site.Issue("localhost"); serial() == first {
		t.Error("got the old certificate")
	}
	untrusting := s.dialAs(accesstest.NewSite(t).ClientTLS(), site.Token("ada", access.Call))
	if _, err := signBook.Call(untrusting, "a", holdfast.None); !errors.Is(err, holdfast.ErrUnauthenticated) {
		t.Errorf("got %v, want that the client rejects the server", err)
	}
}

// checkNodes checks callers and sessions at each node, and that a revocation ends the sessions.
func checkNodes(t *testing.T, site *accesstest.Site, nodes ...*runningServer) {
	ada, bob := site.Token("ada", access.Call, "book"), site.Token("bob", access.Call, "book")
	site.Admit("w1", access.Worker)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	ended := make(chan error, len(nodes))
	for _, s := range nodes {
		wantCaller(t, s.dialAs(site.ClientTLS(), ada), s.dialAs(site.ClientTLS(), bob), "ada")
		worker := session.NewClient(session.ClientConfig{Server: s.Addr(), Login: login.Login{TLS: site.ClientTLS("w1")},
			Handler: session.Idle{App: "a", Session: s.Addr()}, Logger: slog.New(slog.DiscardHandler)})
		go func() { ended <- worker.Run(ctx) }()
		select {
		case <-worker.Connected():
		case err := <-ended:
			t.Fatal(err, worker.Failure())
		}
	}
	site.Revoke("w1")
	for range nodes {
		if err := <-ended; !errors.Is(err, session.ErrRefused) {
			t.Errorf("got %v, want a refused session", err)
		}
	}
}

func TestServerEndsRevokedSessions(t *testing.T) {
	t.Parallel()
	site := accesstest.NewSite(t)
	checkNodes(t, site, serveGuests(t, site, memoryConfig(t)))
}

func TestRevokedWatcherLearnsTheReason(t *testing.T) {
	t.Parallel()
	site := accesstest.NewSite(t)
	conn := client.HTTP(serveGuests(t, site, memoryConfig(t)).Addr(), client.WithTLS(site.ClientTLS()), client.WithToken(site.Token("ada", access.Operate)))
	defer conn.(io.Closer).Close()
	for _, err := range client.Watch(t.Context(), conn, client.Request{Operation: client.Next, Kind: "book", Key: "a", Version: client.AnyVersion}) {
		if err == nil {
			defer time.AfterFunc(100*time.Millisecond, func() { site.Revoke("ada") }).Stop() // during the next request
		} else if failure, ok := errors.AsType[*client.Error](err); !ok || failure.Code != msg.CodeUnauthenticated {
			t.Errorf("got %v, want unauthenticated", err)
		}
	}
}

func TestServerDoesNotStartOpenToTheNetwork(t *testing.T) {
	for line, want := range map[string]string{
		"--listen 0.0.0.0:0":                               "or --insecure",
		"--replicas a:1,b:1,c:1":                           "needs its key",
		"--tls-cert a":                                     "need each other",
		"--oidc-issuer https://a.example":                  "needs --oidc-audience",
		"--oidc-issuer http://a.example --oidc-audience a": "want a URL with https://",
	} {
		if code, stderr := runLine(t, append(strings.Fields(line), "--data", t.TempDir())...); code != 2 || !strings.Contains(stderr, want) {
			t.Errorf("%s: got %d %q, want 2 and %q", line, code, stderr, want)
		}
	}
}

func TestHandlerServesBelowAPrefixWithoutAPort(t *testing.T) {
	config := memoryConfig(t)
	config.Frontends = []Frontend{KAR(KARConfig{})}
	s := startServer(t, config, func(s *Server) { s.config.Listen = ListenOff }).waitReady()
	mux := http.NewServeMux()
	mux.Handle("/holdfast/", http.StripPrefix("/holdfast", s.Handler()))
	own := httptest.NewServer(mux)
	defer own.Close()
	if n, err := add.Call(holdfast.Dial(own.URL+"/holdfast").With(t.Context()), "a//b", 2); n != 2 || s.Addr() != "" {
		t.Errorf("got %d, %v and the address %q", n, err, s.Addr())
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	worker := session.NewClient(session.ClientConfig{Server: own.URL + "/holdfast", Handler: session.Idle{App: "a", Session: "s"}, Logger: s.config.Logger})
	go func() {
		<-worker.Connected()
		cancel()
	}()
	if worker.Run(ctx); ctx.Err() != context.Canceled {
		t.Errorf("no session: %v", worker.Failure())
	}
	for ip, want := range map[string]string{"192.0.2.1": "needs TLS and a login", "127.0.0.1": "unknown host"} {
		ctx, w := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.ParseIP(ip)}), httptest.NewRecorder()
		if mux.ServeHTTP(w, httptest.NewRequestWithContext(ctx, "GET", "/holdfast/v1/whoami", nil)); w.Code != 403 || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s: got %d %s, want %s", ip, w.Code, w.Body, want)
		}
	}
	if err := s.end(); err != nil || statusAs(mux, "", "GET /holdfast/readyz") != 503 {
		t.Errorf("got %v, want a shutdown and then status 503", err)
	}
}
