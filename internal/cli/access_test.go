//go:build integration

package cli

import (
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

func TestTokensOfTheCommandLineLogInAtARunningServer(t *testing.T) {
	site := accesstest.NewSite(t)
	s, err := server.New(server.Config{WithoutApp: true, DataDir: t.TempDir(), Partitions: 1, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
		Access: server.Access(site.Config), Frontends: []server.Frontend{server.Cloudstate(server.CloudstateConfig{})}})
	if err != nil {
		t.Fatal(err)
	}
	livetest.Serve(t, s)
	want := func(code int, text, line string) string {
		t.Helper()
		if strings.HasPrefix(line, "token") {
			line += " --tokens " + site.Tokens
		}
		got := runAt(t, s.Addr(), "", strings.Fields("--tls-ca "+site.TLSClientCA+" "+line)...)
		if got.code != code || !strings.Contains(got.stdout+got.stderr, text) {
			t.Errorf("%s: got %+v, want %d and %q", line, got, code, text)
		}
		return got.stdout
	}
	os.Remove(site.Tokens)
	ada := want(0, "holdfast_", "token add ada --role operate --kind cart --handler add --handler order/run --topic news --expires 24h")
	stored, _ := os.ReadFile(site.Tokens)
	if info, _ := os.Stat(site.Tokens); info.Mode() != 0o600 || len(strings.Fields(ada)) != 1 || strings.Contains(string(stored), ada[9:29]) {
		t.Errorf("got the token %q, the mode %v and the file %s", ada, info.Mode(), stored)
	}
	want(1, "already has", "token add ada --role call")
	want(2, "want call, operate or worker", "token add bob")
	want(2, "--kind is empty", "token add bob --role call --kind=")
	want(2, "cannot have limits", "token add bob --role worker --kind cart")
	want(0, `{"name":"ada","role":"operate","only":["cart/add",`, "token list --json")
	want(1, "set HOLDFAST_TOKEN", "whoami")
	want(0, "ada has the role operate for cart/add,order/run,topic:news", "whoami --token-file "+site.Write("ada", []byte(ada)))
	want(1, "unknown kind", "call cart a add 1 --reason 100%ü --token "+ada)
	if !strings.Contains(site.Audit(), `"reason":"100%ü"`) {
		t.Errorf("got %s, want the reason", site.Audit())
	}
	want(2, "--prefix is empty", "token add bob --role call --prefix=")
	want(2, "has no keys", "token add bob --role call --prefix a/ --topic news")
	want(2, "NAME/append", "token add bob --role call --feed inbox/ada")
	want(2, "cannot have limits", "token add bob --role worker --prefix a/")
	acme := want(0, "holdfast_", "token add acme --role call --kind order --cancel order --prefix acme/")
	want(0, `call for order,order/cancel with the prefix "acme/"`, "whoami --token "+acme)
	want(0, "removed", "token remove ada")
	want(1, "unauthenticated", "get cart a --token "+ada)

	cert, key := site.Issue("w1")
	proxy := "cloudstate run --log-level error+1 --user-function localhost:1 --client-cert " + cert + " --client-key " + key
	want(1, "has no role", proxy+" --listen 127.0.0.1:0 -- echo connected")
	want(0, "", "token add w1 --role worker --certificate")
	want(0, "connected", proxy+" --listen 127.0.0.1:0 -- echo connected")
	want(2, "or --insecure", proxy+" --listen 0.0.0.0:0")
}

func TestHandlerNarrowsItsKind(t *testing.T) {
	e, err := (&tokenLine{role: "call", kinds: []string{"cart", "wallet"}, handlers: []string{"wallet/open"}}).entry("ada")
	if got := strings.Join(e.Only, " "); got != "wallet/open cart" {
		t.Errorf("got %q, %v", got, err)
	}
}
