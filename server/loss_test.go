//go:build integration

package server

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host"
)

// Goal: a start reports lost acknowledged updates, even if the damaged end of the log has no
// trace of them. Method: kill a process after some updates, and overwrite a page of its log.

// blankLastPage overwrites the last page with data in the log with zeros.
func blankLastPage(t *testing.T, dir string) {
	t.Helper()
	const pageBytes = 4096
	segments, err := filepath.Glob(filepath.Join(dir, "log", "*.segment"))
	if err != nil || len(segments) == 0 {
		t.Fatalf("there is no segment: %v", err)
	}
	name := segments[len(segments)-1]
	content, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	last := (len(bytes.TrimRight(content, "\x00")) - 1) / pageBytes * pageBytes
	if last == 0 {
		t.Fatalf("%s holds no frame", name)
	}
	clear(content[last : last+pageBytes])
	if err := os.WriteFile(name, content, 0o600); err != nil {
		t.Fatal(err)
	}
}

// addOne makes a number of updates, one after the other.
func (r *runningServer) addOne(times int) {
	r.t.Helper()
	for range times {
		r.expect("POST", "/v1/entities/tally/a/add", "1", 200, "")
	}
}

// killAndBlank makes 80 updates, kills the process, and calls blankLastPage.
func killAndBlank(t *testing.T, dir string) {
	t.Helper()
	m := startMortal(t, dir)
	m.addOne(80)
	m.Kill()
	blankLastPage(t, dir)
}

// refused starts a server, which must fail because of lost frames, and returns these.
func refused(t *testing.T, c Config) host.Loss {
	t.Helper()
	err := startServer(t, c).wait()
	var lost *host.LossError
	if !errors.Is(err, ErrCorrupt) || !errors.As(err, &lost) {
		t.Fatalf("got %v, want ErrCorrupt that names the lost frames", err)
	}
	if want := fmt.Sprintf("to start without these frames, use --accept-loss %v", lost.Loss); !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want it to say %q", err, want)
	}
	return lost.Loss
}

// TestStartWithLostFramesNeedsTheirAcceptance also checks that the error names the frames, and
// that the acceptance of others has no effect.
func TestStartWithLostFramesNeedsTheirAcceptance(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	killAndBlank(t, dir)

	lost := refused(t, Config{App: mortalApp(), DataDir: dir})
	if count := lost.Last - lost.First + 1; count < 5 || count > 60 {
		t.Errorf("frames %v are lost, want a page of them", lost)
	}
	if again := refused(t, Config{App: mortalApp(), DataDir: dir, AcceptLoss: host.Loss{First: lost.First, Last: lost.Last - 1}}); again != lost {
		t.Errorf("another loss is accepted: got %v, want %v", again, lost)
	}

	accepted := Config{App: mortalApp(), DataDir: dir, AcceptLoss: lost}
	var log bytes.Buffer
	s := startServer(t, accepted, func(s *Server) { s.config.Logger = slog.New(slog.NewTextHandler(&log, nil)) }).waitReady()
	_, value := s.ask("POST", "/v1/entities/tally/a/get", "")
	if err := s.end(); err != nil {
		t.Fatal(err)
	}
	if want := "frames=" + lost.String(); !strings.Contains(log.String(), "level=WARN") || !strings.Contains(log.String(), want) {
		t.Errorf("the log has no warning with %s: %s", want, &log)
	}
	if value == "80" {
		t.Errorf("got all updates, although frames %v are lost", lost)
	}

	killAndBlank(t, dir)
	if again := refused(t, accepted); again == lost {
		t.Errorf("the second loss is %v, as the first", again)
	}
}
