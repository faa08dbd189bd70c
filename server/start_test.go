package server

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

var _ = fulltest.Waiting()

// Goal: the error of a failed start has the cause and the remedy, and a restart needs no flags
// of the first start. Method: real directories, ports and processes.

// childVariable is the environment variable with the data directory of a child process.
const childVariable = "HOLDFAST_TEST_CHILD"

// TestMain runs a server instead of the tests in a child process.
func TestMain(m *testing.M) {
	if url := os.Getenv(sinkDatabaseVariable); url != "" {
		os.Exit(serveBenches(os.Getenv(childVariable), url))
	}
	if server := os.Getenv(workerVariable); server != "" {
		os.Exit(workAsChild(server))
	}
	if server := os.Getenv(sleeperVariable); server != "" {
		os.Exit(sleepAsChild(server))
	}
	if dir := os.Getenv(childVariable); dir != "" {
		os.Exit(serveAsChild(dir))
	}
	os.Exit(m.Run())
}

// serveAsChild runs a server like Main, but with a short LockWait.
func serveAsChild(dir string) (code int) {
	line := CommandLine{LogFormat: "json", Config: Config{DataDir: dir, Listen: "127.0.0.1:0", LockWait: 50 * time.Millisecond}}
	err := line.Serve(context.Background(), childApp(), os.Stderr)
	return exitCode(os.Stderr, "tally", err)
}

func childProcess(t *testing.T, dir string) *exec.Cmd {
	child := exec.CommandContext(t.Context(), os.Args[0])
	child.Env = append(os.Environ(), childVariable+"="+dir)
	return child
}

// TestSecondProcessWithTheSameDataFails also checks that the first one is not affected.
func TestSecondProcessWithTheSameDataFails(t *testing.T) {
	dir := t.TempDir()
	first := startServer(t, Config{DataDir: dir}).waitReady()
	began := time.Now()
	output, err := childProcess(t, dir).CombinedOutput()
	var exit *exec.ExitError
	if !errors.As(err, &exit) || exit.ExitCode() != 1 {
		t.Errorf("the second process ended with %v, want exit code 1", err)
	}
	for _, part := range []string{"tally: the data directory is in use", "waited 50ms", "stop that process or choose another directory"} {
		if !strings.Contains(string(output), part) {
			t.Errorf("the second process does not say %q: %s", part, output)
		}
	}
	if took := time.Since(began); took > 4*time.Second {
		t.Errorf("the second process waited %v, want 50ms and a start", took)
	}
	first.expect("POST", "/v1/entities/tally/a/add", "1", 200, "1")
	if err := first.end(); err != nil {
		t.Error(err)
	}
}

// TestLockIsWaitedFor: the old process is still shutting down when a supervisor
// starts the new one.
func TestLockIsWaitedFor(t *testing.T) {
	dir := t.TempDir()
	first := startServer(t, Config{DataDir: dir}).waitReady()
	if err := startServer(t, Config{DataDir: dir, LockWait: -1}).wait(); !errors.Is(err, ErrDataInUse) || !errors.Is(err, host.ErrInUse) {
		t.Errorf("got %v from a server that does not wait, want ErrDataInUse", err)
	}
	second := startServer(t, Config{DataDir: dir, LockWait: 20 * time.Second}).waitAddress()
	second.expect("GET", "/readyz", "", 503, "")
	if err := first.end(); err != nil {
		t.Error(err)
	}
	if err := second.waitReady().end(); err != nil {
		t.Error(err)
	}
}

func TestNumberOfPartitionsIsReadFromTheDirectory(t *testing.T) {
	t.Parallel()
	for made, want := range map[int]int{3: 3, 0: PartitionsDefault} {
		dir := filepath.Join(t.TempDir(), "data")
		for _, partitions := range []int{made, 0, want} {
			s := startServer(t, Config{DataDir: dir, Partitions: partitions}).waitReady()
			s.expect("POST", "/v1/entities/tally/a/add", "1", 200, "")
			if err := s.end(); err != nil {
				t.Fatal(err)
			}
		}
		format, err := os.ReadFile(filepath.Join(dir, "FORMAT"))
		if err != nil || !strings.Contains(string(format), "\npartitions "+map[int]string{3: "3", PartitionsDefault: "64"}[want]+"\n") {
			t.Errorf("made for %d: FORMAT is %q, %v; want %d partitions", made, format, err, want)
		}
		err = startServer(t, Config{DataDir: dir, Partitions: want + 1}).wait()
		if !errors.Is(err, ErrIncompatible) || !strings.Contains(err.Error(), "place the entities anew") {
			t.Errorf("another number: got %v, want ErrIncompatible", err)
		}
	}
}

func TestDirectoryWithADamagedFormatFileIsCorrupt(t *testing.T) {
	dir := t.TempDir()
	if err := startServer(t, Config{DataDir: dir, Partitions: 2}).waitReady().end(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "FORMAT"), []byte("holdfast"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := startServer(t, Config{DataDir: dir}).wait(); !errors.Is(err, ErrCorrupt) {
		t.Errorf("got %v, want ErrCorrupt", err)
	}
}

// runLine runs a command line and returns its exit code and standard error.
func runLine(t *testing.T, arguments ...string) (code int, stderr string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	var buffer bytes.Buffer
	code = run(ctx, tallyApp(), append([]string{"/somewhere/tally", "serve"}, arguments...), io.Discard, &buffer)
	if ctx.Err() != nil {
		t.Errorf("%q: the server has started, want an error", arguments)
	}
	return code, buffer.String()
}

func TestFileInPlaceOfTheDirectoryIsAnError(t *testing.T) {
	file := filepath.Join(t.TempDir(), "data")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, arguments := range [][]string{{"--data", file}, {"--data", filepath.Join(file, "below")}, {"--data", file, "--partitions", "2"}} {
		code, stderr := runLine(t, append(arguments, "--listen", "127.0.0.1:0")...)
		if code != 2 || !strings.Contains(stderr, file) || !strings.Contains(stderr, "not a directory; the data needs a directory") {
			t.Errorf("%q: got %d, %s; want 2 with advice", arguments, code, stderr)
		}
	}
}

// TestPermissionErrorsHaveAdvice also runs as root, which the test above does not.
func TestPermissionErrorsHaveAdvice(t *testing.T) {
	s := startServer(t, Config{Host: openMemory(t)}, func(s *Server) {
		s.backend.(*singleBackend).start = func(context.Context, host.Host, node.Config) (running, error) {
			return nil, &fs.PathError{Op: "open", Path: "data/LOCK", Err: syscall.EACCES}
		}
	})
	if err := s.wait(); !errors.Is(err, ErrPermission) || !strings.Contains(err.Error(), "change the owner or mode") {
		t.Errorf("got %v, want ErrPermission with advice", err)
	}
}

func TestPortInUseCreatesNoDirectory(t *testing.T) {
	l := livetest.Listen(t)
	dir := filepath.Join(t.TempDir(), "data")
	code, stderr := runLine(t, "--data", dir, "--listen", l.Addr().String())
	if code != 1 || !strings.HasPrefix(stderr, "tally: the address is in use") || !strings.Contains(stderr, "--listen") {
		t.Errorf("got %d, %s; want 1 with advice", code, stderr)
	}
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the data directory: got %v, want that it does not exist", err)
	}
	if code, stderr = runLine(t, "--data", dir, "--listen", "192.0.2.1:0"); code != 2 || !strings.Contains(stderr, "does not have the address") {
		t.Errorf("an address of another machine: got %d, %s; want 2 with advice", code, stderr)
	}
}

// TestServerWithoutAnAppLogsAWarning also checks that an empty application is refused.
func TestServerWithoutAnAppLogsAWarning(t *testing.T) {
	for _, c := range []struct {
		config Config
		says   string
	}{
		{Config{WithoutApp: true}, "this server has no application"},
		{Config{App: tallyApp()}, ""},
	} {
		log := &livetest.Buffer{}
		c.config.Host, c.config.Listen, c.config.Logger = openMemory(t), "127.0.0.1:0", slog.New(slog.NewTextHandler(log, nil))
		s, err := New(c.config)
		if err != nil {
			t.Fatal(err)
		}
		stop := livetest.Serve(t, s)
		if err := stop(); err != nil {
			t.Error(err)
		}
		warned := strings.Contains(log.String(), "level=WARN")
		if warned != (c.says != "") || !strings.Contains(log.String(), c.says) {
			t.Errorf("got %s, want %q", log, c.says)
		}
	}
	if _, err := New(Config{App: holdfast.NewApp("idle"), Host: openMemory(t)}); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), "app idle serves nothing") {
		t.Errorf("an empty app: got %v, want ErrInvalid", err)
	}
}
