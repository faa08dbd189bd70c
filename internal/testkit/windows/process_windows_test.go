package windows

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
)

const anyPort = "127.0.0.1:0"

// commandTimeMax ends a command that hangs. The longest ones take less than a minute on an idle machine.
const commandTimeMax = 10 * time.Minute

// programs is the directory of buildPrograms.
type programs string

func (p programs) path(name string) string { return filepath.Join(string(p), name+".exe") }

// run runs a program to its end, and returns all its output.
func (p programs) run(t *testing.T, name string, arguments ...string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), commandTimeMax)
	defer cancel()

	out, err := exec.CommandContext(ctx, p.path(name), arguments...).CombinedOutput()
	if ctx.Err() != nil {
		t.Fatalf("%s %q has not ended within %v:\n%s", name, arguments, commandTimeMax, out)
	}
	return string(out), err
}

func (p programs) succeed(t *testing.T, name string, arguments ...string) (output string) {
	t.Helper()
	out, err := p.run(t, name, arguments...)
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", name, arguments, err, out)
	}
	return out
}

func (p programs) fail(t *testing.T, name string, arguments ...string) (output string) {
	t.Helper()
	out, err := p.run(t, name, arguments...)
	if err == nil {
		t.Fatalf("%s %q has succeeded, want a failure:\n%s", name, arguments, out)
	}
	return out
}

func wantParts(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("want %q in:\n%s", part, text)
		}
	}
}

// directoryWithSpace returns a new directory with a name like that of many a user's home.
func directoryWithSpace(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "my data")
	must(t, os.Mkdir(dir, 0o700))
	return dir
}

// process is a server or a worker.
type process struct {
	*child.Server
	log *child.Log
}

// start starts a process, and kills it when the test ends.
func start(t *testing.T, command ...string) process {
	t.Helper()
	log := new(child.Log)
	s, err := child.Start(child.Config{Command: command, Log: log})
	must(t, err)

	t.Cleanup(func() {
		s.Kill()
		if t.Failed() {
			t.Logf("the log of %q:\n%s", command, log)
		}
	})
	return process{s, log}
}

// serve starts a server, and waits until it is ready.
func serve(t *testing.T, program string, flags ...string) process {
	t.Helper()
	s := start(t, append([]string{program, "serve", "--listen", anyPort}, flags...)...)
	must(t, s.Wait(t.Context()))
	return s
}

// name returns the process as the holder of a lock describes itself.
func (s process) name() string { return fmt.Sprintf("process %d ", s.Pid()) }

// wantReply calls a handler of an entity with an idempotency key.
func (s process) wantReply(t *testing.T, path, key, input, want string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+s.Address()+"/v1/entities/"+path, strings.NewReader(input))
	must(t, err)
	request.Header.Set("Idempotency-Key", key)

	response, err := http.DefaultClient.Do(request)
	must(t, err)
	defer response.Body.Close()

	if got, err := io.ReadAll(response.Body); err != nil || strings.TrimSpace(string(got)) != want {
		t.Errorf("%s with %s: got %s, %v; want %s", path, input, got, err, want)
	}
}
