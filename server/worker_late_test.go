//go:build integration

package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: an execution that a worker has lost changes nothing afterwards. Method: it ignores its context, and
// makes its first request only when it has been replaced.

func promptRecitals(process string) *holdfast.App {
	return recitals(process, func(context.Context) {}, func(context.Context, error) {})
}

// shownVerses returns the values that a reader of a key has after the last beginning, and a full stop for the end.
func shownVerses(t *testing.T, s *runningServer, key string) (shown []string) {
	t.Helper()
	for _, e := range versesOf(t, s, key) {
		switch {
		case e.Begin:
			shown = nil
		case e.End:
			shown = append(shown, ".")
		}
		shown = append(shown, e.Values...)
	}
	return shown
}

func versesOf(t *testing.T, s *runningServer, key string) (pieces []holdfast.StreamPiece[string]) {
	t.Helper()
	status, text := s.ask("GET", "/v1/feeds/verses/"+key, "")
	var page struct {
		Entries []struct{ Value holdfast.StreamPiece[string] }
	}
	if err := json.Unmarshal([]byte(text), &page); err != nil || status != http.StatusOK {
		t.Fatalf("got %d, %s and %v, want a page", status, text, err)
	}
	for _, e := range page.Entries {
		pieces = append(pieces, e.Value)
	}
	return pieces
}

func TestWorkerSendsNoRequestWhoseContextHasEnded(t *testing.T) {
	p, s := newPress(t), serveApp(t, memoryConfig(t), promptRecitals("server"))
	workFor(s, recitals("w1", func(ctx context.Context) {
		ended, cancel := context.WithCancel(ctx)
		cancel()
		if err := verses.Open(ended, "late").Close(); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want the error of the context", err)
		}
	}, func(context.Context, error) {}))
	p.expect(s, "a", "w1")
	if got := versesOf(t, s, "late"); len(got) > 0 {
		t.Errorf("got the pieces %+v, want none", got)
	}
}

func TestThawedWorkerLeavesTheStreamOfTheRecordedRepeat(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	p, config := newPress(t), Config{App: promptRecitals("server"), DataDir: t.TempDir(), Partitions: 1, WorkerLease: 4 * time.Second}
	s := startServer(t, config).waitReady()
	defer func() { s.ended <- s.end() }()
	address := s.Addr()
	restart := func() {
		s.ended <- s.end()
		s = startServer(t, config, func(s *Server) { s.config.Listen = address }).waitReady()
	}
	child, output := exec.CommandContext(t.Context(), os.Args[0]), new(livetest.Buffer)
	child.Env, child.Stdout, child.Stderr = append(os.Environ(), sleeperVariable+"="+address), output, output
	input, err := child.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	_, kill, err := livetest.Spawn(child)
	if err != nil {
		t.Fatal(err)
	}
	defer kill()
	p.submit(s, "a")
	livetest.Eventually(t, "the first execution", func() bool { return strings.Contains(output.String(), "sleeping") })
	if err := child.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	time.Sleep(config.WorkerLease / 4) // pings gather in its socket
	restart()
	stop := workFor(s, promptRecitals("repeat"))
	p.expect(s, "a", "repeat")
	stop()
	restart() // a new owner does not cancel an unknown attempt at once
	if _, err := fmt.Fprintln(input); err != nil {
		t.Fatal(err)
	}
	if err := child.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	livetest.Eventually(t, "the end of the first execution", func() bool { return strings.Contains(output.String(), "closed:") })
	if got, want := shownVerses(t, s, "a"), []string{"repeat", "."}; !slices.Equal(got, want) {
		t.Errorf("a reader has %q, want %q; the thawed worker says\n%s", got, want, output)
	}
}
