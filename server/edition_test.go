//go:build integration

package server

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: operators see which editions are in use. Method: deployments on one directory each leave runs open.

// talks returns an app with the newest edition of a workflow and some earlier ones. Two of its runs have a permit.
func talks(newest int, earlier ...int) *holdfast.App {
	talk, queue := holdfast.NewWorkflow[string, string]("talk"), holdfast.NewQueue("talks")
	end := holdfast.NewSignal[holdfast.Void](talk, "end")
	function := func(edition int) func(*holdfast.WorkflowContext, string) (string, error) {
		return func(ctx *holdfast.WorkflowContext, _ string) (string, error) {
			_, err := end.Receive(ctx).Await(ctx)
			return fmt.Sprint("by edition ", edition), err
		}
	}
	binding := talk.Handle(function(newest)).Edition(newest)
	for _, edition := range earlier {
		binding.Earlier(edition, function(edition))
	}
	return holdfast.NewApp("talks", binding, talk.InQueue(queue, nil), queue.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 2}}))
}

func awaitAnswer(t *testing.T, s *runningServer, path, want string) {
	t.Helper()
	livetest.Eventually(t, path+" has "+want, func() bool {
		_, answer := s.ask("GET", path, "")
		return strings.Contains(answer, want)
	})
}

func wantCheck(t *testing.T, app *holdfast.App, code int, want string, arguments ...string) {
	t.Helper()
	var stdout, stderr bytes.Buffer
	if got := CheckWorkflows(t.Context(), app, arguments, &stdout, &stderr); got != code || !strings.Contains(stdout.String(), want) {
		t.Errorf("%v: got the exit code %d and\n%s%swant %d and\n%s", arguments, got, &stdout, &stderr, code, want)
	}
}

func TestListsAndTheCheckTellWhichEditionsAreInUse(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := startServer(t, Config{DataDir: dir, App: talks(2)}).waitReady()
	for n, id := range []string{"a", "b"} {
		s.expect("POST", "/v1/workflows/talk/"+id, `"hello"`, 202, "")
		awaitAnswer(t, s, "/v1/workflows?edition=2", fmt.Sprintf(`"total":%d`, n+1))
	}
	s.expect("POST", "/v1/workflows/talk/queued", `"hello"`, 202, "")
	wantCheck(t, talks(3, 2, 1), 0, `workflow talk, edition 3: 0 open runs; new runs take it
workflow talk, edition 2: 2 open runs
workflow talk, edition 1: no open runs; it can be deleted once all servers have a newer edition
`, "--server", s.Addr())
	if err := s.end(); err != nil {
		t.Fatal(err)
	}
	wantCheck(t, talks(3, 1), 1, "2 runs, such as talk/", "--data", dir)
	wantCheck(t, talks(1), 1, `"edition":2,"problem":"it has edition 2, which this program lacks; deploy the newer code`, "--data", dir, "--json")
	wantCheck(t, talks(3, 2, 1), 0, `{"of":"edition","workflow":"talk","edition":1,"open_runs":0,"unused":true}`, "--data", dir, "--json")

	s = startServer(t, Config{DataDir: dir, App: talks(3, 2)}).waitReady()
	s.expect("POST", "/v1/workflows/talk/a/signals/end", "", 202, "")
	awaitAnswer(t, s, "/v1/workflows/talk/a", `"by edition 2"`)
	if _, status := s.ask("GET", "/v1/workflows/talk/a", ""); !strings.Contains(status, `"edition":2,`) || strings.Contains(status, "attributes") {
		t.Errorf("got the status %s, want edition 2 and no attributes", status)
	}
	awaitAnswer(t, s, "/v1/workflows?edition=3", `"id":"queued"`)
	awaitAnswer(t, s, "/v1/workflows?edition=2&is=active", `"total":1`)
	awaitAnswer(t, s, "/v1/workflows?edition=1", `"total":0`)
	for _, invalid := range []string{"", "0", "-1", "two", "2147483648"} {
		s.expect("GET", "/v1/workflows?edition="+invalid, "", 400, "")
	}
	s.expect("POST", "/v1/bulk/workflows/erase?name=talk&edition=2&until=0s", "", 200, "")
	awaitAnswer(t, s, "/v1/workflows?edition=2", `"total":0`)
	wantCheck(t, talks(3), 0, "workflow talk, edition 3: 1 open run; new runs take it\n0 states", "--server", s.Addr())
}

func TestRestartedRunShowsItsEditionBeforeItsNextTurn(t *testing.T) {
	t.Parallel()
	s := startServer(t, Config{DataDir: t.TempDir(), App: talks(2)}).waitReady()
	s.expect("POST", "/v1/workflows/talk/a", `"hello"`, 202, "")
	s.expect("POST", "/v1/workflows/talk/a/signals/end", "", 202, "")
	awaitAnswer(t, s, "/v1/workflows/talk/a", `"by edition 2"`)
	for n, id := range []string{"b", "c"} { // they take both permits
		s.expect("POST", "/v1/workflows/talk/"+id, `"hello"`, 202, "")
		awaitAnswer(t, s, "/v1/workflows?edition=2&is=active", fmt.Sprintf(`"total":%d`, n+1))
	}
	if code, answer := s.ask("POST", "/v1/workflows/talk/a/restart?force=true&from=2", ""); code >= 300 {
		t.Fatalf("got %d %s", code, answer)
	}
	awaitAnswer(t, s, "/v1/workflows/talk/a", "queued") // The restart is acknowledged before the run asks for its permit.
	if _, status := s.ask("GET", "/v1/workflows/talk/a", ""); !strings.Contains(status, `"edition":2,`) || !strings.Contains(status, "queued") {
		t.Errorf("got the status %s, want a queued run of edition 2", status)
	}
}
