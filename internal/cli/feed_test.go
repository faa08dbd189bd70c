package cli

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// serveFeed serves the feed inbox, which keeps three entries.
func serveFeed(t *testing.T, allowed ...string) (c *connected, restart func(...holdfast.Part)) {
	c = &connected{T: t, address: livetest.FreeAddress(t)}
	config := server.Config{
		App:     holdfast.NewApp("shop", holdfast.NewFeed[string]("inbox").Options(holdfast.FeedOptions{Keep: 3})),
		DataDir: t.TempDir(), Partitions: 2, Listen: c.address, Logger: slog.New(slog.DiscardHandler), AllowedEndpoints: allowed,
	}
	stop := func() error { return nil }
	restart = func(other ...holdfast.Part) {
		stop()
		if other != nil {
			config.App = holdfast.NewApp("shop", other...)
		}
		s, err := server.New(config)
		if err != nil {
			t.Fatal(err)
		}
		stop = livetest.Serve(t, s)
	}
	restart()
	return c, restart
}

func (c *connected) awaitMetrics(want string) {
	c.Helper()
	livetest.Eventually(c.T, "the metrics match "+want, func() bool {
		text, _ := client.HTTP(c.address).(connection).Send(c.Context(), operations.Metrics.At())
		return regexp.MustCompile("(?s)" + want).Match(text)
	})
}

func savedText(t *testing.T, text string) string {
	name := t.TempDir() + "/saved"
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func TestFollowerPrintsEachEntryOnceAcrossARestart(t *testing.T) {
	t.Parallel()
	c, restart := serveFeed(t)
	c.expect("feeds", "^inbox\n$")
	c.expect("feed folow", "not a command")
	c.expect("feed follow inbx ada", "did you mean inbox")
	c.expect("feed follow inbox ada --after 7", "malformed id")
	c.expect("feed append inbox ada 1", "invalid_argument")
	for range 2 {
		c.expect("feed append inbox ada --idempotency-key k @"+savedText(t, "\xff\xfe\"\x00a\x00\"\x00\r\x00\n\x00"), `^\{"id":"1-\w+"\}\n$`)
	}
	out, in := io.Pipe()
	var following sync.WaitGroup
	t.Cleanup(func() { out.Close(); following.Wait() })
	following.Go(func() {
		defer in.Close()
		Run(t.Context(), Process{Arguments: strings.Fields("feed follow inbox ada --server " + c.address), Getenv: func(string) string { return "" }, Stdout: in, Stderr: in})
	})
	lines := bufio.NewScanner(out)
	next := func(want string) {
		t.Helper()
		if !lines.Scan() || !regexp.MustCompile(want).Match(lines.Bytes()) {
			t.Fatalf("got the line %q, want %s", lines.Text(), want)
		}
	}
	next(`^\{"id":"1-\w+","value":"a"\}$`)
	restart()
	runAt(t, c.address, "\ufeff\"\u009b2J\"\r\n", "feed", "append", "inbox", "ada", "-")
	next(`"2-\w+","value":"\\u009b2J"`)
	c.expect(`feed append inbox bob "b"`, "1-")
	c.expect("feed list inbox --limit 1 --all", `\nada +2 .*\nbob +1 `)
	c.expect("feed delete inbox ada", "pass --yes")
	c.expect("feed delete inbox ada --yes --json", `"deleted":true`)
	next(`"reset":true`)
	c.awaitMetrics(`\nholdfast_feed_listeners 1\n`)
	c.expect("erase inbox bob --yes", "feed-inbox")
	c.expect("erase feed-inbox bob --yes", "erased feed-inbox/bob")
	c.expect("feed list inbox", "no such keys")
}

func TestOperatorSteersAnEndpoint(t *testing.T) {
	t.Parallel()
	signatures := make(chan int, 100)
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		signatures <- len(strings.Fields(r.Header.Get("Webhook-Signature")))
		if body, _ := io.ReadAll(r.Body); string(body) == `"bad"` {
			w.WriteHeader(http.StatusGone)
		}
	}))
	t.Cleanup(receiver.Close)
	c, restart := serveFeed(t, receiver.URL+"/")
	const list = "feed endpoint list inbox ada"
	set, secret := "feed endpoint set inbox ada --url "+receiver.URL+"/hook ", "whsec_"+strings.Repeat("hush", 8)
	c.expect(set, "want one of")
	c.expect(set+"--unsigned --generate-secret", "want one of")
	c.expect(set+"--secret-env UNSET", "has 0 secrets")
	c.expect(set+"--unsigned", "default +false .* active")
	var out strings.Builder
	env := map[string]string{"HOLDFAST_SERVER": c.address, "S": secret}
	if Run(t.Context(), Process{Arguments: strings.Fields(set + "--secret-env S --json"), Getenv: func(name string) string { return env[name] }, Stdout: &out, Stderr: &out}) != 0 || strings.Contains(out.String(), "hush") {
		t.Fatalf("got %s, want success without the secret", &out)
	}
	reader, broken := io.Pipe()
	reader.Close()
	if Run(t.Context(), Process{Arguments: strings.Fields(set + "--secret-env S --generate-secret"), Getenv: func(name string) string { return env[name] }, Stdout: broken, Stderr: &out}) == 0 {
		t.Error("got success without an output for the secret") // a stored one would be a second signature below
	}
	c.expect(set, "default +true ")
	c.expect(set+"other", "want one of")
	c.expect(`feed append inbox ada "good"`, "1-")
	c.await(list, `active +1-`)
	c.expect(set+"--generate-secret --secret-file "+savedText(t, "\ufeff"+secret+"\r\n"), `^whsec_\S{44}\n$`)
	c.expect(`feed append inbox ada "bad"`, "2-")
	c.await(list, `off +1-.*410`)
	if before, during := <-signatures, <-signatures; before != 1 || during != 2 {
		t.Errorf("got %d signatures, and %d during a rotation, want 1 and 2", before, during)
	}
	c.awaitMetrics(`feed_appends_total\S+ 2\n.*"inbox",outcome="failed"} 1\n\S+"succeeded"} 1\n.*switched_off_total\S+ 1\n`)
	restart()
	c.expect("overview", "switched off: 1; see holdfast feed list inbox")
	c.expect(`feed append inbox abe "other"`, "1-")
	c.expect("feed list inbox --state off", `^KEY.*\nada .*default=off\n$`)
	c.expect("feed endpoint skip inbox ada", ` 2-`)
	c.await("dead-letters --kind feed-inbox", " feed-inbox +ada")
	c.expect("feed endpoint replay inbox ada --after now", "is off: .* endpoint resume")
	c.expect("dead-letters --kind feed-inbx", `did you mean "feed-inbox"`)
	c.expect("bulk dead-letters discard --kind feed-inbox --until 0s --yes --json", `"done":1`)
	c.expect("feed endpoint resume inbox ada", "active")
	c.expect("feed endpoint pause inbox ada default --json", `"state":"paused"`)
	c.expect("feed endpoint replay inbox ada", `paused +0 +2 `)
	c.expect("feed endpoint replay inbox ada --after now", `paused +2-\w+ +0 `)
	for range 4 {
		c.expect(`feed append inbox ada "late"`, "id")
	}
	c.expect(list, `paused +2-\w+ +4 +0 `)
	c.expect("feed endpoint replay inbox ada --after now", `paused +6-\w+ +0 `)
	c.expect("feed endpoint resume inbox ada", "active")
	c.expect(`feed append inbox ada "bad"`, "7-")
	c.await(list, `off +6-`)
	for range 3 {
		c.expect(`feed append inbox ada "late"`, "id")
	}
	c.expect(list, `off +6-\w+ +4 +0 `) // more than Keep
	c.expect("feed endpoint remove inbox ada", "^$")
	c.expect("feed endpoint remove inbox ada", "no endpoint")
}

func TestUnboundFeedIsFoundByNameAndAsksForOptions(t *testing.T) {
	t.Parallel()
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }))
	t.Cleanup(receiver.Close)
	c, restart := serveFeed(t, receiver.URL+"/")
	c.expect("feed endpoint set inbox ada --unsigned --url "+receiver.URL+"/hook", "active")
	c.expect(`feed append inbox ada "a"`, "1-")
	restart(holdfast.NewFeed[string]("other").Options(holdfast.FeedOptions{}))
	for _, command := range []string{"parked", "parked --kind feed-inbox"} {
		c.await(command, "feed inbox is not bound: add its Options")
	}
	c.expect("bulk parked resume --kind feed-inbox --until 0s --yes --json", `"matched":1`)
}

func TestResumeByStateReachesAllPagesAndNoOtherState(t *testing.T) {
	t.Parallel()
	c, _ := serveFeed(t, "http://127.0.0.1/") // no entry is posted
	const set = "feed endpoint set inbox --unsigned --url http://127.0.0.1/ "
	for i := range 101 {
		c.expect(fmt.Sprint(set, "k/", i), "active")
	}
	c.expect("feed endpoint pause inbox --state active --json", `^\{"done":101\}\n$`)
	c.expect(set+"k/0 other", "active")
	c.expect("feed endpoint resume inbox", "either KEY or --state")
	c.expect("feed endpoint resume inbox k/0 --state paused", "either KEY or --state")
	c.expect("feed endpoint resume inbox --state asleep", "asleep")
	c.expect("feed endpoint resume inbox --state paused", "\nendpoints resumed: 101\n$")
	c.expect("feed list inbox --state paused", "no such keys")
}
