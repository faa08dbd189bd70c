//go:build integration

package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: another application gets the same marks and outcomes over each kind of connection. Method: one script of
// requests that cross, against real servers.

var (
	vaults      = holdfast.NewEntity[int]("vault")
	debitVault  = holdfast.NewUpdate[string, int](vaults, "debit")
	peekVault   = holdfast.NewRead[string, int](vaults, "peek")
	haulage     = holdfast.NewWorkflow[string, string]("haulage")
	handHaulage = holdfast.NewSignal[string](haulage, "hand-over")
)

// vaultError returns the error with a name, or nil.
func vaultError(name string) error {
	return map[string]error{
		"odd":         errors.Join(&holdfast.Error{Code: "not_found", Class: holdfast.Denied, Message: "m", Detail: []byte(`{"a": "<"}`)}, errTooMuch),
		"unavailable": holdfast.ErrUnavailable,
		"login":       holdfast.ErrUnauthenticated,
		"later":       holdfast.RetryAfter(holdfast.NewError("too_fast", holdfast.Exhausted), time.Second),
		"plain":       errors.New("the password is hunter2"),
	}[name]
}

func calleeApp() *holdfast.App {
	return holdfast.NewApp("callee",
		debitVault.Handle(func(ctx *holdfast.UpdateContext[int], failure string) (int, error) {
			ctx.State++
			return ctx.State, vaultError(failure)
		}),
		peekVault.Handle(func(ctx *holdfast.ReadContext[int], failure string) (int, error) {
			return ctx.State, vaultError(failure)
		}),
		haulage.Handle(func(ctx *holdfast.WorkflowContext, _ string) (string, error) {
			text, err := handHaulage.Receive(ctx).Await(ctx)
			if err != nil {
				return "", err
			}
			return text, vaultError(text)
		}))
}

// partner is an application that calls calleeApp. Its keys and ids begin with its name.
type partner struct {
	t    testing.TB
	conn client.Conn
	name string
}

// send makes one attempt, and describes its result.
func (p partner) send(r client.Request) string {
	if r.Crossing == nil {
		r.Crossing = new(crossing.Marks)
	}
	reply, err := p.conn.Invoke(p.t.Context(), r)

	e, ok := errors.AsType[*client.Error](err)
	switch {
	case err == nil:
		return "answer " + string(reply.Body)
	case !ok:
		return err.Error()
	case e.InTransit:
		return "in transit " + e.Error()
	}
	return fmt.Sprintf("final %s %d %s %v %s", e.Code, e.Class, e.Detail, e.Also, e.Message)
}

// want repeats a request while it meets an outage, and compares the beginning of its result.
func (p partner) want(r client.Request, want string) {
	p.t.Helper()
	var got string
	livetest.Wait(func() bool {
		got = p.send(r)
		return !strings.HasPrefix(got, "in transit unavailable")
	})
	if !strings.HasPrefix(got, want) {
		p.t.Errorf("%s %s/%s %s %s: got %s, want %s", r.Operation, r.Kind, r.Key, r.Handler, r.Body, got, want)
	}
}

func (p partner) vault(handler, input string) client.Request {
	return client.Request{Kind: "vault", Key: p.name, Handler: handler, Body: fmt.Appendf(nil, "%q", input), IdempotencyKey: "key-" + input}
}

func (p partner) start(id, key, policy string) client.Request {
	return client.Request{Operation: client.Start, Kind: "haulage", Key: p.name + id, Body: []byte(`""`), IdempotencyKey: key, OnConflict: policy}
}

func (p partner) signal(id, text string) client.Request {
	return client.Request{Operation: client.Signal, Kind: "haulage", Key: p.name + id, Handler: "hand-over", Body: fmt.Appendf(nil, "%q", text), IdempotencyKey: text}
}

func (p partner) cancel(id, start string) client.Request {
	return client.Request{Operation: client.Cancel, Kind: "haulage", Key: p.name + id, IdempotencyKey: start, Crossing: &crossing.Marks{Start: start}}
}

// await returns the request for the starts with one key at some ids.
func (p partner) await(wait bool, key string, ids ...string) client.Request {
	var question crossing.Question
	for _, id := range ids {
		question.Starts = append(question.Starts, crossing.Start{ID: p.name + id, Key: key})
	}
	body, _ := json.Marshal(question)
	return client.Request{Operation: crossing.Await, Kind: "haulage", Body: body, Wait: wait}
}

// report returns the beginning of an answer to an await.
func (p partner) report(id, key, rest string) string {
	return fmt.Sprintf(`answer {"starts":[{"id":"%s%s","key":%q,%s`, p.name, id, key, rest)
}

func (p partner) checkEntities() {
	for range 2 {
		p.want(p.vault("debit", ""), "answer 1")
		for _, handler := range []string{"debit", "peek"} {
			p.want(p.vault(handler, "odd"), `final not_found 4 {"a": "<"} [too_much] not_found: m`)
			p.want(p.vault(handler, "login"), "final unauthenticated")
			p.want(p.vault(handler, "unavailable"), "final unavailable 6")
		}
	}
	p.want(p.vault("debit", "later"), "in transit too_fast")
	p.want(p.vault("credit", ""), `in transit not_found: kind vault has no handler "credit"`)
	p.want(client.Request{Kind: "safe", Key: "a", Handler: "debit"}, `in transit not_found: unknown kind "safe"`)

	sent := p.vault("debit", "sent")
	sent.Operation = client.Submit
	p.want(sent, "answer")
	p.want(p.vault("debit", "after it"), "answer 3")
	sent.Body = []byte("7")
	p.want(sent, "final unprocessable")
	sent.IdempotencyKey = "new"
	p.want(sent, "final invalid_argument")
}

func (p partner) checkWorkflows() {
	p.want(p.start("a", "owner", ""), "answer")
	p.want(p.start("a", "joiner", ""), "answer")
	p.want(p.start("a", "strict", "reject"), "final conflict")
	p.want(p.start("a", "", ""), "final invalid_argument")
	p.want(p.cancel("a", "joiner"), "answer")
	p.want(p.await(false, "owner", "a"), `answer {"starts":[],"unavailable":0}`)
	p.want(p.await(true, "stranger", "a"), p.report("a", "stranger", `"status":"unknown"}]`))

	p.want(p.signal("a", "here"), "answer")
	p.want(p.await(true, "owner", "a"), p.report("a", "owner", `"status":"completed","own":true,"result":"here"}]`))
	p.want(p.signal("a", "late"), "final conflict")

	p.want(p.start("a", "renewer", "renew"), "answer")
	p.want(p.cancel("a", "owner"), "answer")
	p.want(p.await(true, "owner", "a"), p.report("a", "owner", `"status":"completed","result":"here"}]`))
	p.want(p.await(false, "renewer", "a"), `answer {"starts":[],`)
	p.want(p.cancel("a", "renewer"), "answer")
	p.want(p.await(true, "renewer", "a"), p.report("a", "renewer", `"status":"failed","own":true,"error":{"class":3,"code":"cancelled"`))

	p.want(p.start("b", "owner", ""), "answer")
	p.want(p.signal("b", "odd"), "answer")
	p.want(p.await(true, "owner", "b"), p.report("b", "owner", `"status":"failed","own":true,"error":{"class":4,"code":"not_found"`))

	p.want(p.await(true, "owner"), "final invalid_argument")
	missing := p.await(true, "owner", "a")
	missing.Kind = "parcel"
	p.want(missing, `in transit not_found: unknown workflow "parcel"`)
}

// beginWait starts runs in all partitions, and returns the result of one await for them once the server has that request.
func (p partner) beginWait(s *runningServer) <-chan string {
	var ids []string
	for n := range 200 {
		ids = append(ids, fmt.Sprint(n))
		p.want(p.start(ids[n], "many", ""), "answer")
	}
	result := make(chan string, 1)
	go func() { result <- p.send(p.await(true, "many", ids...)) }()
	livetest.Eventually(p.t, "the server has the await", func() bool { return s.gate.inside.Load() > 0 })
	return result
}

// finishWait ends one of those runs.
func (p partner) finishWait(result <-chan string) {
	p.t.Helper()
	p.want(p.signal("7", "seven"), "answer")
	if got, want := <-result, p.report("7", "many", `"status":"completed","own":true,"result":"seven"}],"unavailable":0}`); got != want {
		p.t.Errorf("got %s, want %s", got, want)
	}
}

func serveCallee(t testing.TB, c Config) *runningServer {
	c.App = calleeApp()
	return startServer(t, c).waitReady()
}

func TestEachConnectionGivesAnotherApplicationTheSameOutcomes(t *testing.T) {
	t.Parallel()
	s := serveCallee(t, memoryConfig(t))
	for name, conn := range map[string]client.Conn{
		"process": s.conn, "binary": s.dialed(t).Conn(), "http": dial(t, s.Addr(), client.OnlyHTTP()).Conn(),
	} {
		t.Run(name, func(t *testing.T) {
			p := partner{t, conn, name}
			p.checkEntities()
			p.checkWorkflows()
			p.finishWait(p.beginWait(s))

			// Without the header, only a refusal is in transit.
			for r, want := range map[*client.Request]bool{new(p.vault("credit", "")): true, new(p.vault("debit", "login")): false} {
				_, err := conn.Invoke(t.Context(), *r)
				if e, _ := errors.AsType[*client.Error](err); e == nil || e.InTransit != want {
					t.Errorf("a plain call of %s: got %#v", r.Handler, err)
				}
			}
		})
	}
	s.expect("POST", "/v1/await/haulage?wait=10ms", `{"starts":[{"id":"http1","key":"many"}]}`, 200, `{"starts":[],"unavailable":0}`)
	s.awaitAnswer("/metrics", `holdfast_http_requests_total{route="await",status="200"}`)
}

func TestStartsKeepTheirRunsAndRejectionsInOtherPartitions(t *testing.T) {
	t.Parallel()
	before, after := t.TempDir(), filepath.Join(t.TempDir(), "after")
	ids := strings.Split("abcdefgh", "")
	s := serveCallee(t, Config{DataDir: before, Partitions: 8})
	p := partner{t, s.conn, ""}
	for _, id := range ids {
		p.want(p.start(id, "owner", ""), "answer")
		p.want(p.start(id, "strict", "reject"), "final conflict")
	}
	if err := s.end(); err != nil {
		t.Fatal(err)
	}

	jarApp{App: calleeApp()}.commandLine(t, 0, "partitions: 3", "repartition", "--data", before, "--to", after, "--partitions=3")

	p.conn = serveCallee(t, Config{DataDir: after}).conn
	p.want(p.await(false, "owner", ids...), `answer {"starts":[],`)
	for _, id := range ids {
		p.want(p.cancel(id, "owner"), "answer")
		p.want(p.await(true, "owner", id), p.report(id, "owner", `"status":"failed","own":true,"error":{"class":3,"code":"cancelled"`))
		p.want(p.start(id, "strict", "renew"), "final conflict")
	}
}

// BenchmarkAwait measures what a full question costs the callee, when none of its starts has ended.
func BenchmarkAwait(b *testing.B) {
	p := partner{b, serveCallee(b, Config{DataDir: b.TempDir()}).conn, ""}
	ids := make([]string, crossing.StartsMax)
	for n := range ids {
		ids[n] = fmt.Sprint("order-", n)
		p.want(p.start(ids[n], "0123456789abcdef0123456789abcdef", ""), "answer")
	}
	question := p.await(false, "0123456789abcdef0123456789abcdef", ids...)

	b.ReportAllocs()
	for b.Loop() {
		p.want(question, `answer {"starts":[],`)
	}
}

func TestAwaitRefusesABadQuestion(t *testing.T) {
	t.Parallel()
	s := serveCallee(t, memoryConfig(t))
	const start = `{"id":"a","key":"k"}`
	for body, want := range map[string]string{
		``:                                    `the body is not {`,
		`{"starts":[` + start + `]} 1`:        "not valid JSON",
		`{"starts":[{"id":"a","ke":"k"}]}`:    "unknown field",
		`{"starts":[{"id":"a"}]}`:             "start 1 has no key",
		`{"starts":[{"id":"..","key":"k"}]}`:  "start 1 has an invalid id",
		`{"starts":[{"id":"a","key":"\nk"}]}`: "want printable ASCII",
		`{"starts":[` + strings.Repeat(start+",", crossing.StartsMax) + start + `]}`: "1001 starts, want 1 to 1000",
	} {
		if status, got := s.ask("POST", "/v1/await/haulage", body); status != 400 || !strings.Contains(got, want) {
			t.Errorf("%.50s: got %d %s, want 400 with %s", body, status, got, want)
		}
	}

	question := `{"starts":[` + start + `]}`
	for size, want := range map[int]int{8 << 20: 200, 8<<20 + 1: 413} {
		if status, got := s.ask("POST", "/v1/await/haulage", question+strings.Repeat(" ", size-len(question))); status != want {
			t.Errorf("a question of %d bytes: got %d %s, want %d", size, status, got, want)
		}
	}
}

func TestStopAndDrainEndAnOpenAwait(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]func(*runningServer) error{
		"stop":  (*runningServer).end,
		"drain": func(s *runningServer) error { return s.Drain(context.Background()) },
	} {
		s := serveCallee(t, memoryConfig(t))
		p := partner{t, s.dialed(t).Conn(), name}
		p.checkWorkflows()
		result := p.beginWait(s)

		if err := stop(s); err != nil {
			t.Fatal(err)
		}

		// An await that the server had waited for would have an answer.
		if got := <-result; !strings.HasPrefix(got, "in transit unavailable") {
			t.Errorf("%s: got %s, want an outage", name, got)
		}
		if name == "drain" {
			p.want(p.await(true, "owner", "a"), p.report("a", "owner", `"status":"completed"`))
		}
	}
}

func TestAwaitNeedsTheRightToEachRunAndConcealsPlainErrors(t *testing.T) {
	t.Parallel()
	site := accesstest.NewSite(t)
	c := memoryConfig(t)
	c.Access, c.VerboseErrors = Access(site.Config), new(false)
	s := serveCallee(t, c)
	as := func(name string, grant access.Grant) partner {
		token, err := access.AddToken(site.Tokens, access.Entry{Name: name, Grant: grant})
		if err != nil {
			t.Fatal(err)
		}
		return partner{t, dial(t, s.Addr(), client.WithTLS(site.ClientTLS()), client.WithToken(token)).Conn(), ""}
	}
	starter := as("starter", access.Grant{Role: access.Call, Only: []string{"haulage"}})
	tenant := as("tenant", access.Grant{Role: access.Call, Only: []string{"haulage/run"}, Prefix: "acme/"})
	starter.want(starter.start("acme/1", "k", ""), "answer")
	starter.want(starter.cancel("acme/1", "k"), "in transit denied")
	starter.want(starter.signal("acme/1", "plain"), "answer")

	concealed := `"status":"failed","own":true,"error":{"class":0,"code":"failed","message":"the reason is in the server's log`
	tenant.want(tenant.await(true, "k", "acme/1"), tenant.report("acme/1", "k", concealed))
	tenant.want(tenant.await(true, "k", "acme/1", "other/1"), "in transit denied")

	// The stored conflict of an ordinary start quotes the input of the run, which the tenant may not read.
	secret := starter.start("acme/2", "k", "")
	secret.Body = []byte(`"secret"`)
	starter.want(secret, "answer")
	ordinary := tenant.start("acme/2", "mine", "")
	ordinary.Wait = true
	soon, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if reply, err := tenant.conn.Invoke(soon, ordinary); !strings.HasPrefix(fmt.Sprint(err), "conflict") {
		t.Errorf("a start with another input got %s and %v, want a conflict", reply.Body, err)
	}
	for _, r := range []client.Request{tenant.start("acme/2", "mine", ""), tenant.await(false, "mine", "acme/2")} {
		if got := tenant.send(r); strings.Contains(got, "secret") || !strings.Contains(got, "with another input") {
			t.Errorf("%s: got %s, want a conflict without the input", r.Operation, got)
		}
	}

	site.Revoke("starter")
	starter.want(starter.await(true, "k", "acme/1"), "in transit unauthenticated")

	w := httptest.NewRecorder()
	s.callsOf(partSite).ServeHTTP(w, httptest.NewRequest("POST", "/v1/await/haulage", strings.NewReader(`{"starts":[{"id":"acme/1","key":"k"}]}`)))
	if body, _ := io.ReadAll(w.Body); w.Code != 403 {
		t.Errorf("the visitor of a site got %d %s", w.Code, body)
	}
}

func TestServerMarksItsRefusals(t *testing.T) {
	t.Parallel()
	h := serveCallee(t, memoryConfig(t)).Handler()
	for line, want := range map[string]string{
		"POST http://127.0.0.1/v1/entities/vault/a/debit":              "200 ",
		"POST http://127.0.0.1/v1/entities/vault/a/debit?remote=false": "200 ",
		"POST http://127.0.0.1/v1/entities/vault/a/debit?remote=1":     "200 answer",
		"POST http://127.0.0.1/v1/entities/vault/a/debit?remote=maybe": "400 ",
		"POST http://127.0.0.1/v1/entities/vault/a/debit?remote=1&x=1": "400 ",
		"GET http://127.0.0.1/v1/entities/vault/never":                 "404 ",
		"GET http://127.0.0.1/v1/entities/safe/a":                      "404 refusal",
		"POST http://127.0.0.1/payments/v1/entities/vault/a/debit":     "404 refusal",
		"PUT http://127.0.0.1/v1/entities/vault/a/debit":               "405 refusal",
		"POST http://example.com/v1/entities/vault/a/debit":            "403 refusal",
	} {
		method, url, _ := strings.Cut(line, " ")
		ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		w := httptest.NewRecorder()

		h.ServeHTTP(w, httptest.NewRequestWithContext(ctx, method, url, strings.NewReader(`""`)))

		if got := fmt.Sprint(w.Code, " ", w.Header().Get(crossing.HeaderOutcome)); got != want {
			t.Errorf("%s: got %s with %s, want %s", line, got, w.Body, want)
		}
	}
}
