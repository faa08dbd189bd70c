//go:build integration

package cli

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

func wantAbsent(t *testing.T, path string) {
	t.Helper()
	if _, err := os.Stat(path); !os.IsNotExist(err) {
		t.Errorf("got %v for %s, want no such file", err, path)
	}
}

func TestEmptyFlagEndsACommandThatServesBeforeItStoresAnything(t *testing.T) {
	t.Parallel()
	data := filepath.Join(t.TempDir(), "data")
	shared := "tokens oidc-issuer tls-cert tls-client-ca audit-log encryption-keys host server "
	for command, names := range map[string]string{
		"serve --insecure --listen 127.0.0.1:0 --data " + data: shared + "cluster cluster-file replicas console services services-key allow-url pool kar-broker data",
		"cloudstate run --listen 127.0.0.1:0 --data " + data:   shared + "data app token allow-origin",
		"kubernetes run": "api-server token-file host",
		"token add ada --role call --tokens " + data: "prefix kind handler cancel topic feed event view tokens",
	} {
		for name := range strings.FieldsSeq(names) {
			got := runAt(t, "", "", append(strings.Fields(command), "--"+name, "")...)
			if got.code != 2 || !strings.Contains(got.stderr, "--"+name) || !strings.Contains(got.stderr, "leave the flag out") {
				t.Errorf("%s --%s: got %+v, want the exit code 2 and advice", command, name, got)
			}
		}
	}
	wantAbsent(t, data)
}

func TestEmptyFlagOfAUserFunctionIsItsOwn(t *testing.T) {
	t.Parallel()
	for _, function := range [][]string{{"--", "node", "--tokens", ""}, {"node", "--tokens", ""}} {
		// The proxy checks its address after the empty flags.
		wantBackupOutput(t, "", 2, "want HOST:PORT", append([]string{"cloudstate", "run", "--listen", "nowhere"}, function...)...)
	}
}

func TestTokenAllowsNoMoreThanItsFlagsSuggest(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "tokens")
	add := func(code int, text, name, flags string) {
		t.Helper()
		wantBackupOutput(t, "", code, text, append([]string{"token", "add", name, "--role", "call", "--tokens", file}, strings.Fields(flags)...)...)
	}

	add(2, "leave the flag out", "a", "--expires 0s")
	add(2, "above zero", "a", "--expires -1h")
	add(2, "'acme*'", "a", "--prefix acme")
	add(2, `"café2"`, "a", "--prefix café")
	add(2, `"tenant/72"`, "a", "--prefix tenant/7")
	add(2, "without wildcards", "a", "--prefix *")
	add(2, "without wildcards", "a", "--prefix acme**")
	wantAbsent(t, file)

	for n, flags := range []string{"--prefix acme/ --expires 1h", "--prefix acme-", "--prefix acme*", "--prefix acme/*"} {
		add(0, "holdfast_", fmt.Sprint("t", n), flags)
	}
	entries, err := access.ReadTokens(file)
	var prefixes []string
	for _, e := range entries {
		prefixes = append(prefixes, e.Prefix)
	}
	if got, want := strings.Join(prefixes, " "), "acme/ acme- acme acme/"; err != nil || got != want {
		t.Errorf("got the prefixes %q and %v, want %q", got, err, want)
	}
}

func TestSubscriptionKeepsItsSecretUntilItIsSetUnsigned(t *testing.T) {
	t.Parallel()
	c, file := serveConnected(t), savedText(t, "whsec_"+strings.Repeat("hush", 8))
	signatures := make(chan string, 1)
	receiver := livetest.NewUnstartedServer(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		signatures <- r.URL.Path + " " + r.Header.Get("Webhook-Signature")
	}))
	receiver.Start()
	defer receiver.Close()
	subscribe := "topic subscribe paid mail --url " + receiver.URL
	wantPost := func(flags, want string) {
		t.Helper()
		wantWarning(t, c.address, subscribe+flags, "")
		c.expect("topic publish paid 1", "^$")
		if got := <-signatures; !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%s: got the post %q, want %s", flags, got, want)
		}
	}

	c.expect(subscribe+" --keep-secret", "has no secret to keep")
	c.expect(subscribe+" --keep-secret --secret-file "+file, "want one of")
	c.expect(subscribe+" --unsigned --secret-file "+file, "want one of")
	c.expect(subscribe+" --unsigned --keep-secret", "want one of")

	wantPost("/first --secret-file "+file, "^/first v1,")
	wantPost("/moved", "^/moved v1,")
	wantPost("/kept --keep-secret", "^/kept v1,")
	wantPost("/open --unsigned", "^/open $")
	wantPost("/still", "^/still $")

	// A handler has no use for a secret, so none stays behind.
	wantPost("/again --secret-file "+file, "^/again v1,")
	c.expect("topic subscribe paid mail --kind counter --handler add --key a", "mail")
	c.expect(subscribe+" --keep-secret", "has no secret to keep")
}

func TestSubscriptionDoesNotStartAtAnEventThatIsGone(t *testing.T) {
	t.Parallel()
	c := serveConnected(t)
	c.expect("topic publish paid 1", "^$")
	c.expect("topic publish paid 2", "^$")
	c.expect("topic set paid --max-age 1s", "^$")
	c.await("topic show paid --json", `"first":2`)
	c.expect("topic set paid --max-age 0", "^$")
	c.expect("topic publish paid 40", "^$")
	subscribe := func(code int, text, name, from string) {
		t.Helper()
		wantBackupOutput(t, c.address, code, text, "topic", "subscribe", "paid", name, "--kind", "counter", "--handler", "add", "--key", name, "--from", from)
	}

	subscribe(1, "start at 2 or later, or at the oldest event with --from 0", "late", "1")
	c.expect("topic show paid --json", `"subscriptions":\[\]`)

	for name, from := range map[string]string{"oldest": "0", "exact": "2"} {
		subscribe(0, name, name, from)
		c.await("get counter "+name, "40")
	}
}

func TestDeploymentWithOpenInvocationsIsRemovedOnlyWithForce(t *testing.T) {
	t.Parallel()
	r := newServiceRig(t, server.Config{DataDir: t.TempDir()})
	idle := r.register()
	busy := r.register()
	r.call("/Safe/ann/put", classified)
	header := http.Header{"Content-Type": {"application/json"}}
	body, _ := r.fetch(http.MethodPost, r.ServicesAddr()+"/Desk/linger/send", `""`, "inv_", header)
	invocation := regexp.MustCompile(`inv_\w+`).FindString(body)
	livetest.Eventually(t, "the invocation has its deployment", func() bool {
		return strings.Contains(r.run("", "workflows", "--is", "active", "--attribute", "deployment="+busy), invocation)
	})

	wantBackupOutput(t, r.Addr(), 1, "or pass --force", "service", "remove", busy)
	r.run(busy, "service", "list")

	wantWarning(t, r.Addr(), "service remove "+idle, "")
	wantWarning(t, r.Addr(), "service remove --force "+busy, "")
	r.run("no deployments", "service", "list")
}

func TestDestructiveActionNeedsTheValueOfItsAttribute(t *testing.T) {
	t.Parallel()
	r := newServiceRig(t, server.Config{DataDir: t.TempDir()})
	r.register()
	for _, key := range []string{"ann", "bob", "eve"} {
		r.call("/Safe/"+key+"/put", classified)
	}

	overHTTP := &connected{T: t, address: r.Addr()}
	for _, action := range []string{"erase", "terminate", "cancel", "restart"} {
		for _, flags := range []string{"--yes", "--name invocation --yes", "--dry-run"} {
			wantBackupOutput(t, r.Addr(), 1, "select by --name", strings.Fields("bulk workflows "+action+" --attribute key "+flags)...)
		}
		overHTTP.request(http.MethodPost, "/v1/bulk/workflows/"+action+"?attribute=key&until=0s", "", "^400 .*key=VALUE")
	}

	r.run("3 matched", "bulk", "workflows", "retry", "--attribute", "key")
	r.run("1 matched, 1 done", "bulk", "workflows", "erase", "--attribute", "key=ann", "--yes")
	r.run("2 matched", "bulk", "workflows", "retry", "--attribute", "key")
	r.run("0 failed", "bulk", "workflows", "erase", "--name", "invocation", "--yes")
	r.run("0 matched", "bulk", "workflows", "retry", "--attribute", "key")
}
