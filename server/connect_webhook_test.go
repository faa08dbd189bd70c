package server

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

type sale struct {
	Order string `json:"order"`
	Cents int64  `json:"cents"`
}

var sales = holdfast.NewWorkflow[sale, int64]("sale")

// hookFile writes a file and returns its name.
func hookFile(t *testing.T, text string) string {
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// serveHooks starts a server with the webhook "shop", whose secrets are "old" and "new".
func serveHooks(t *testing.T, c Config) *runningServer {
	c.App = holdfast.NewApp("shop", sales.Handle(func(_ *holdfast.WorkflowContext, s sale) (int64, error) { return s.Cents, nil }), awaitPayment)
	c.Hooks, c.Partitions = []string{"shop=stripe:" + hookFile(t, "old\r\nnew\r\n")}, 4
	s := startServer(t, c).waitReady()
	t.Cleanup(func() { s.ended <- s.end() })
	return s
}

func (r *runningServer) sources() connect.Operator {
	return connect.Operator{Door: r.gate, Config: &r.config.connections.Config}
}

func (r *runningServer) takeSales() {
	if err := r.sources().SetSource(r.t.Context(), "sales", connect.SourceRule{From: "hook/shop", To: "workflow/sale", Key: "data.order"}); err != nil {
		r.t.Fatal(err)
	}
}

// deliver sends a sale whose event and order have one id.
func (r *runningServer) deliver(id, secret string, age time.Duration, want int) {
	r.t.Helper()
	body, at, mac := fmt.Sprintf(`{"id":%q,"order":%[1]q,"cents":7}`, id), time.Now().Add(-age).Unix(), hmac.New(sha256.New, []byte(secret))
	fmt.Fprintf(mac, "%d.%s", at, body)
	request, w := httptest.NewRequest("POST", "/v1/hooks/shop", strings.NewReader(body)), httptest.NewRecorder()
	request.Header.Set("Stripe-Signature", fmt.Sprintf("t=%d,v1=%x", at, mac.Sum(nil)))
	if livetest.Direct(r.Handler()).ServeHTTP(w, request); w.Code != want {
		r.t.Errorf("%s with the secret %s: got %d %s, want %d", id, secret, w.Code, w.Body, want)
	}
}

// wantSales checks that the source has had no other records than those of some runs. A repeat would
// be taken, or be a dead letter.
func (r *runningServer) wantSales(ids ...string) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
	defer cancel()
	s, err := r.sources().Source(ctx, "sales")
	for ; err == nil && s.Open > 0; s, err = r.sources().Source(ctx, "sales") {
		time.Sleep(time.Millisecond)
	}
	letters, _ := r.sources().Letters(ctx, "sales", 0)
	if err != nil || s.Taken != uint64(len(ids)) || len(letters.Letters) > 0 {
		r.t.Fatalf("got %+v, %+v and %v, want only %q", s, letters, err, ids)
	}
	for _, id := range ids {
		if cents, err := sales.Result(r.Client().With(ctx), id); cents != 7 {
			r.t.Errorf("run %s: got %d and %v, want 7", id, cents, err)
		}
	}
}

func TestSignedDeliveryStartsARunOnceWithoutALogin(t *testing.T) {
	t.Parallel()
	site := accesstest.NewSite(t)
	c := Config{DataDir: t.TempDir(), Access: Access(site.Config)}
	c.Access.AuditLog = hookFile(t, "")
	s := serveHooks(t, c)
	s.deliver("a", "old", 0, 503) // no source takes it
	s.takeSales()
	s.deliver("a", "old", 0, 204)
	s.deliver("a", "new", time.Minute, 204)
	s.deliver("forged", "other", 0, 401)
	s.deliver("stale", "old", 6*time.Minute, 401)
	s.ended <- s.end()

	s = serveHooks(t, c)
	s.deliver("a", "old", 0, 204)
	s.deliver("b", "new", 0, 204)
	s.wantSales("a", "b")
	token := site.Token("ada", access.Operate)
	for line, want := range map[string]int{"POST /v1/hooks/shop": 401, "POST /v1/hooks/hush": 401, "GET /v1/hooks/shop": 405, "POST /v1/hooks/shop/x": 404} {
		if got := statusAs(s.Handler(), token, line); got != want {
			t.Errorf("%s with a token: got %d, want %d", line, got, want)
		}
	}
	w := httptest.NewRecorder()
	s.metrics.handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
	audit, _ := os.ReadFile(c.Access.AuditLog)
	for _, want := range []string{`{hook="shop",outcome="accepted"} 2`, `{hook="",outcome="unknown_hook"} 1`, `{route="hook",status="204"} 2`, "no secret matches", "check the clocks"} {
		if got := w.Body.String() + string(audit); !strings.Contains(got, want) || strings.Contains(got, "hush") {
			t.Errorf("the metrics and the audit log lack %s, or have an unknown name:\n%s", want, audit)
		}
	}
}

func TestMistakesInWebhooksStopTheStartAndShowNoSecret(t *testing.T) {
	good := "github:" + hookFile(t, "hush")
	connecting := func(hook string) string {
		return "--connect " + hookFile(t, fmt.Sprintf(`{"hooks":{"shop":%q},"sources":{"s":{"from":"hook/other","to":"topic/t"}}}`, hook))
	}
	for flags, want := range map[string]string{
		"--hook hush":                             "hook 1 (--hook): want a name",
		"--hook whsec_hush==":                     "hook 1 (--hook): want a name",
		"--hook shop=hush":                        "hook shop (--hook): invalid value",
		"--hook shop=stripe:hush":                 "hook shop (--hook): read the file of secrets",
		connecting("hush"):                        "hook shop (--hook): invalid value",
		connecting(good):                          "start it with --hook, or use shop",
		connecting(good) + " --hook shop=" + good: "the name comes twice",
	} {
		var output bytes.Buffer
		code := run(t.Context(), tallyApp(), strings.Fields("tally serve --listen off --data "+t.TempDir()+" "+flags), &output, &output)
		if got := output.String(); code != 2 || !strings.Contains(got, want) || strings.Contains(got, "hush") {
			t.Errorf("%s: got %d %q, want 2 and %q", flags, code, got, want)
		}
	}
}
