//go:build integration

package consoletest

import (
	"context"
	"encoding/base64"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/cli"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: only the readers of a history see an activity's last detail.
// Method: a real server, whose activity reports the positions that the test passes to it.

var trails = holdfast.NewWorkflow[int, int]("trail")

// withTrail adds a workflow whose activity reports each position, and fails at an empty one.
func withTrail(positions <-chan string) server.Option {
	follow := holdfast.NewActivity[int, int]("follow")
	report := func(ctx context.Context, _ int) (int, error) {
		if _, err := marches.Call(holdfast.ClientFrom(ctx), "setup", 0); err != nil { // Its count is stored with each detail.
			return 0, err
		}
		for {
			select {
			case <-ctx.Done():
				return 0, ctx.Err()
			case position := <-positions:
				if position == "" {
					return 0, errors.New("the stream broke")
				}
				holdfast.Heartbeat(ctx, position)
			}
		}
	}
	return func(c *server.Config) {
		c.App = holdfast.NewApp("shop", c.App, follow.Handle(report, holdfast.Retry{First: time.Hour, Max: time.Hour}),
			trails.Handle(func(ctx *holdfast.WorkflowContext, n int) (int, error) { return follow.Call(ctx, n) }))
	}
}

// command returns the output of the command line as a view.
func (s *site) command(line string) *view {
	s.Helper()
	var out strings.Builder
	p := cli.Process{Arguments: append(strings.Fields(line), "--server", s.server.Addr()), Getenv: func(string) string { return "" },
		Stdin: strings.NewReader(""), Stdout: &out, Stderr: &out}
	if code := cli.Run(s.Context(), p); code != 0 {
		s.Fatalf("%s: got exit code %d: %s", line, code, &out)
	}
	return &view{site: s, address: line, html: out.String()}
}

// awaitBeat returns the heartbeat of trail/t once its detail has a text.
func (s *site) awaitBeat(text string) (beat *client.StepHeartbeat) {
	s.Helper()
	livetest.Eventually(s, "the heartbeat has "+text, func() bool {
		for _, step := range must(trails.Status(s.client, "t")).Pending {
			beat = step.Heartbeat
		}
		return beat != nil && strings.Contains(string(beat.Detail), text)
	})
	return beat
}

func TestStepShowsItsLastHeartbeat(t *testing.T) {
	t.Parallel()
	positions := make(chan string)
	s := serve(t, withTrail(positions))
	must(trails.Submit(s.client, "t", 0))
	defer trails.Terminate(s.client, "t")
	s.until("/v1/workflows/trail/t", `"state":"running"`).lacks("heartbeat")

	positions <- "row 1"
	first := s.awaitBeat("row 1")
	for _, path := range []string{"", "/steps", "/history"} {
		s.open("/v1/workflows/trail/t" + path).has(`"heartbeat":{"detail":"row 1","changed_at":"`).lacks("notable")
	}
	s.open("/ui/workflows/trail/t").has(`Heartbeat"row 1" Changed`)
	s.command("workflow describe trail t").has(`attempt 1 is running; heartbeat "row 1", changed`)
	s.command("workflow steps trail t").has(`heartbeat "row 1", changed`)

	positions <- hostile + "\x1b[2J\u009b"
	if next := s.awaitBeat("alert"); !next.ChangedAt.After(first.ChangedAt) {
		t.Errorf("got %v for a new detail, want a time after %v", next.ChangedAt, first.ChangedAt)
	}
	s.open("/ui/workflows/trail/t").has("<script>alert").lacksHTML("<script>alert")
	s.command("workflow describe trail t").has("[2J").lacksHTML("\x1b").lacksHTML("\u009b")

	positions <- strings.Repeat("é", 500_000)
	if large := s.awaitBeat("é…"); large.DetailBytes != 1_000_002 || len(large.Detail) > 1024 {
		t.Errorf("got %d of %d bytes, want the beginning of 1000002", len(large.Detail), large.DetailBytes)
	}
	s.open("/ui/workflows/trail/t").has("Only the beginning of its 1 000 002 bytes")
	s.command("workflow describe trail t").has("(1000002 bytes)")
}

func TestEncryptedHeartbeatKeepsItsAgeInARetryAndItsDetailInARestart(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	keys := filepath.Join(t.TempDir(), "keys")
	must(0, os.WriteFile(keys, []byte("k "+base64.StdEncoding.EncodeToString([]byte(strings.Repeat("key!", 8)))+"\n"), 0o600))
	encrypted := func(c *server.Config) {
		c.DataDir = data
		c.EncryptionKeys = keys
	}
	positions := make(chan string)
	t.Run("retry", func(t *testing.T) {
		s := serve(t, withTrail(positions), encrypted)
		must(trails.Submit(s.client, "t", 0))
		positions <- "row 7"
		want := s.awaitBeat("row 7").ChangedAt
		positions <- ""
		s.until("/v1/workflows/trail/t", `"state":"retrying"`)
		if got := s.awaitBeat("row 7").ChangedAt; got.IsZero() || !got.Equal(want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
	s := serve(t, withTrail(positions), encrypted)
	s.open("/v1/workflows/trail/t").has(`"heartbeat":{"detail":"row 7"}`)
	s.open("/ui/workflows/trail/t").has(`"row 7" Unchanged since this server loaded the run.`)
	s.command("workflow describe trail t").has(`heartbeat "row 7"; last error`)
}

func TestOnlyReadersOfTheHistorySeeHeartbeats(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "tokens")
	token := func(name, only string) string {
		return must(access.AddToken(file, access.Entry{Name: name, Grant: access.Grant{Role: access.Call, Only: []string{only}}}))
	}
	history := token("hilda", "snapshot")
	status := token("stan", "snapshot/run")
	s := serve(t, withSnapshots(), func(c *server.Config) { c.Access.Tokens = file })
	get := func(token, query string) *view {
		r := must(http.NewRequestWithContext(t.Context(), http.MethodGet, s.url+"/v1/workflows/snapshot/s"+query, nil))
		r.Header.Set("Authorization", "Bearer "+token)
		return s.read(s.browser.Do(r))
	}
	defer s.snapshot(tablePlan{Parts: 30, Hanging: 5})()
	livetest.Eventually(t, "the heartbeat", func() bool { return strings.Contains(get(history, "").html, `"row":1200`) })
	get(history, "?limit=100").has("quiet_since")
	for _, query := range []string{"", "?limit=100", "?watch&wait=1s"} {
		get(history, query).has(`"row":1200`)
		get(status, query).has(`"state":"running"`).lacksHTML("heartbeat").lacksHTML("quiet_since")
	}
}

func TestVisitorSeesHeartbeatsOnlyInTheHistory(t *testing.T) {
	t.Parallel()
	calls := make(chan http.Handler, 1)
	s := serve(t, withSnapshots(), func(c *server.Config) {
		c.SiteListen = "127.0.0.1:0"
		c.Site = func(_ *holdfast.Client, api http.Handler) http.Handler {
			calls <- api
			return api
		}
	})
	api := <-calls
	visit := func(path string) *view {
		w := httptest.NewRecorder()
		api.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/v1/workflows/snapshot/s"+path, nil))
		return &view{site: s, address: path, html: w.Body.String()}
	}
	defer s.snapshot(tablePlan{Parts: 30, Hanging: 5})()
	s.until("/v1/workflows/snapshot/s", `"row":1200`)
	for _, path := range []string{"", "?limit=100"} {
		visit(path).has(`"state":"running"`).lacksHTML("heartbeat").lacksHTML("quiet_since")
	}
	for _, path := range []string{"/steps", "/history", "?watch&wait=1s"} {
		visit(path).has(`"row":1200`)
	}
}
