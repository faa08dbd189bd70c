//go:build integration

package cli

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// wantWarning runs a command that succeeds, and compares its standard error. An empty text means no warning.
func wantWarning(t *testing.T, address, line, text string) {
	t.Helper()
	got := runAt(t, address, "", strings.Fields(line)...)
	if got.code != 0 || !strings.Contains(got.stderr, text) || text == "" && got.stderr != "" || strings.Contains(got.stdout, "warning") {
		t.Errorf("%s: got %+v, want success and the warning %q", line, got, text)
	}
}

func TestSubscriptionKeepsItsSecretOrWarnsThatTheSigningEnds(t *testing.T) {
	t.Parallel()
	c, file := serveConnected(t), filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(file, []byte("whsec_"+strings.Repeat("hush", 8)), 0o600); err != nil {
		t.Fatal(err)
	}
	signatures := make(chan string, 2)
	receiver := livetest.NewUnstartedServer(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		signatures <- r.Header.Get("Webhook-Signature")
	}))
	receiver.Start()
	defer receiver.Close()
	subscribe := "topic subscribe paid mail --url " + receiver.URL

	c.expect(subscribe+" --keep-secret", "has no secret to keep")
	c.expect(subscribe+" --keep-secret --secret-file "+file, "want one of")
	wantWarning(t, c.address, subscribe+" --secret-file "+file, "")
	wantWarning(t, c.address, subscribe+"/moved --keep-secret", "")
	c.expect("topic show paid --json", `"signed":true`)
	c.expect("topic publish paid 1", "^$")
	if got := <-signatures; !strings.HasPrefix(got, "v1,") {
		t.Errorf("got the signature %q after --keep-secret, want one", got)
	}
	wantWarning(t, c.address, subscribe, "are no longer signed")
	c.request("GET", "/metrics", "", `holdfast_unheard_failures_total\S* 1\n`) // the log has each of these
	wantWarning(t, c.address, subscribe, "")
}

func TestRemovalOfADeploymentWarnsOfItsOpenInvocations(t *testing.T) {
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
	wantWarning(t, r.Addr(), "service remove "+idle, "")
	wantWarning(t, r.Addr(), "service remove "+busy, "whose attempts now fail: 1 (")
}

func TestTerminationOfACopyWarnsUnlessTheServerRunsThatWorkflowItself(t *testing.T) {
	t.Parallel()
	const kind = `{"kinds":[{"name":"remote.ssh.job",%s}]}`
	for kinds, warning := range map[string]string{
		fmt.Sprintf(kind, `"form":"workflow","application":"ssh"`): "its run of job in application ssh continues",
		fmt.Sprintf(kind, `"form":"unknown"`):                      "its run of job in another application continues",
		"no list":                                                  "its run of job in another application continues",
		fmt.Sprintf(kind, `"form":"workflow"`):                     "",
	} {
		s := livetest.NewUnstartedServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body := "{}"
			if strings.HasSuffix(r.URL.Path, "/kinds") {
				body = kinds
			}
			_, _ = io.WriteString(w, body)
		}))
		s.Start()
		wantWarning(t, s.URL, "workflow terminate remote.ssh.job j", warning)
		s.Close()
	}
}

func TestDestructiveActionOnAnyValueOfAnAttributeWarnsWithItsCount(t *testing.T) {
	t.Parallel()
	r := newServiceRig(t, server.Config{DataDir: t.TempDir()})
	r.register()
	r.call("/Safe/ann/put", classified)
	r.call("/Safe/bob/put", classified)
	wantWarning(t, r.Addr(), "bulk workflows erase --name invocation --attribute key=eve --yes", "")
	wantWarning(t, r.Addr(), "bulk workflows erase --name invocation --attribute key --yes", "so erase takes the runs with any value, and 2 match")
}

func TestEventWithTooManyEntitiesFailsAtOnceAndForGood(t *testing.T) {
	t.Parallel()
	seats := holdfast.NewEntity[int]("seat")
	book := holdfast.NewEvent("book", func(count int) (refs []holdfast.Ref) {
		for n := range count {
			refs = append(refs, seats.Ref(fmt.Sprint(n)))
		}
		return refs
	})
	s, stop := serve(t, t.TempDir(), holdfast.NewApp("hall", holdfast.On(seats, book, func(*holdfast.EventContext[int], int) error { return nil })))
	defer stop()
	c := holdfast.Dial("http://" + s.Addr())
	err := book.Raise(c.With(t.Context()), 257)
	if !errors.Is(err, holdfast.ErrInvalidArgument) || !errors.Is(err, holdfast.ErrResourceExhausted) {
		t.Errorf("got %v, want invalid_argument that still matches its former code", err)
	}
}
