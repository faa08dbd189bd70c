//go:build integration

package karcli_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/cli/karcli"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// serve starts a server on a free port.
func serve(t *testing.T) (address string) { return serveWith(t, server.KARConfig{}) }

func serveWith(t *testing.T, c server.KARConfig) (address string) {
	t.Helper()
	s, err := server.New(server.Config{WithoutApp: true, Frontends: []server.Frontend{server.KAR(c)}, DataDir: t.TempDir(), Partitions: 2,
		Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	stop := livetest.Serve(t, s)
	t.Cleanup(func() {
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
	return s.Addr()
}

// runKAR runs a command line in this process.
func runKAR(ctx context.Context, address string, arguments ...string) (code int, out, errors string) {
	var stdout, stderr bytes.Buffer
	code = karcli.Run(ctx, karcli.Process{Arguments: arguments, Stdout: &stdout, Stderr: &stderr, Getenv: func(name string) string {
		if name == "HOLDFAST_SERVER" {
			return address
		}
		return ""
	}})
	return code, stdout.String(), stderr.String()
}

func TestArgumentsFindsTheCommandLineOfKAR(t *testing.T) {
	for _, c := range []struct {
		line string
		rest string
		ok   bool
	}{
		{"/usr/bin/kar run -app a", "run -app a", true},
		{"holdfast kar run -app a", "run -app a", true},
		{"holdfast serve", "", false},
		{"holdfast", "", false},
	} {
		rest, ok := karcli.Arguments(strings.Fields(c.line))
		if ok != c.ok || strings.Join(rest, " ") != c.rest {
			t.Errorf("%s: got %v %v", c.line, rest, ok)
		}
	}
}

// TestEveryFlagOfKARIsAccepted checks that scripts for KAR run unchanged.
func TestEveryFlagOfKARIsAccepted(t *testing.T) {
	address := serve(t)
	global := strings.Fields("-app x -kafka_brokers b -kafka_enable_tls -kafka_username u -kafka_password p -kafka_version 2.8.1 " +
		"-kafka_tls_skip_verify -kafka_topic_config a=b -redis_host h -redis_port 6379 -redis_enable_tls -redis_password p -redis_user u " +
		"-redis_tls_skip_verify -redis_ca_cert c -request_retry_limit 10s -redis_slow_op_threshold 1s -v error -config_dir d " +
		"-placement_cache=false -debug=false")
	run := strings.Fields(fmt.Sprintf("-service s -actors A,B -actor_collector_interval 10s -actor_reminder_interval 100ms "+
		"-actor_reminder_acceptable_delay 3s -app_port %d -runtime_port 0 -sidecar_mode -kubernetes_mode=false -h2c -hostname localhost "+
		"-actor_busy_timeout 2m -missing_component_timeout 2m -cancel", livetest.FreePort(t)))
	code, out, errors := runKAR(t.Context(), address, slices.Concat([]string{"run"}, global, run, []string{"--", "sh", "-c",
		"echo $KAR_REQUEST_TIMEOUT $KAR_APP_PORT; exit 5"})...)
	if code != 5 || !strings.Contains(out, "[STDOUT] 10000 ") {
		t.Errorf("got %d\n%s\n%s", code, out, errors)
	}
	if n := strings.Count(errors, "ignored"); n != 1 || !strings.Contains(errors, "-redis_host") || !strings.Contains(errors, "-kafka_brokers") {
		t.Errorf("got %q, want one line with the ignored flags", errors)
	}
	for _, command := range [][]string{
		{"get", "-s", "actors", "-mr", "-t", "A", "-o", "json"}, {"get", "--app", "x", "--s", "sidecars"}, {"purge"}, {"drain"}, {"version"},
	} {
		if code, _, errors := runKAR(t.Context(), address, slices.Concat(command[:1], global, command[1:])...); code != 0 {
			t.Errorf("%v: code %d, %s", command, code, errors)
		}
	}
}

func TestInvalidCommandLinesAreUsageErrors(t *testing.T) {
	address := serve(t)
	for _, c := range []struct{ line, says string }{
		{"frobnicate", "unknown command"},
		{"run", "-app is missing"},
		{"install holdfast", "with the name kar"},
		{"run -app a/b", "without a slash"},
		{"run -app a -actors A/B", "without a slash"},
		{"run -app a -actors A -idle -1s -- true", "want a time above 0"},
		{"run -app a -actors A -idle 1m", "-idle needs a COMMAND"},
		{"run -app a -idle 1m -- true", "-idle needs -service or -actors"},
		{"run -app a -frobnicate", "not defined"},
		{"get -app a -i id", "-t is missing"},
		{"get -app a -s what", "want actors or sidecars"},
		{"invoke -app a Type", "want TYPE ID METHOD"},
		{"rest -app a GET", "want METHOD SERVICE PATH"},
		{"quarantine -app a release", "the request is missing"},
		{"quarantine -app a what", "unknown action"},
	} {
		if code, _, errors := runKAR(t.Context(), address, strings.Fields(c.line)...); code != 2 || !strings.Contains(errors, c.says) {
			t.Errorf("%s: got %d %q, want 2 and %q", c.line, code, errors, c.says)
		}
	}
	if code, out, _ := runKAR(t.Context(), address); code != 0 || !strings.Contains(out, "quarantine") {
		t.Errorf("help: got %d %q", code, out)
	}
}

func TestMissingServerIsAnError(t *testing.T) {
	fulltest.Drill(t)
	address := livetest.FreeAddress(t)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for _, line := range []string{"run -app a -server_away_limit 1s -- true", "invoke -app a T i m"} {
		code, _, errors := runKAR(ctx, address, strings.Fields(line)...)
		if code != 1 || !strings.Contains(errors, "no server answers at "+address) || !strings.Contains(errors, "holdfast serve --data DIR --listen "+address) {
			t.Errorf("%s: got %d %q", line, code, errors)
		}
	}
}

func TestCommandsForARunningApplication(t *testing.T) {
	address := serve(t)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan int, 1)
	app := livetest.FreePort(t)
	t.Setenv("KAR_DRILL_APP", "1")
	t.Setenv("KAR_DRILL_PID", t.TempDir()+"/pid")
	go func() {
		code, _, _ := runKAR(ctx, address, "run", "-app", "x", "-actors", "Counter", "-app_port", fmt.Sprint(app), "--", os.Args[0])
		ended <- code
	}()
	expect := func(want int, says string, arguments ...string) {
		t.Helper()
		code, out, errors := runKAR(t.Context(), address, arguments...)
		if code != want || !strings.Contains(out+errors, says) {
			t.Errorf("%v: got %d %q %q, want %d and %q", arguments, code, out, errors, want, says)
		}
	}
	expect(0, "Method result: 1\n", "invoke", "-app", "x", "Counter", "a", "add", "1")
	expect(0, "Method result: 2\n", "invoke", "-app", "x", "Counter", "a", "add", "text")
	expect(1, "Exception raised: no method none", "invoke", "-app", "x", "Counter", "a", "none")
	expect(1, "no component offers", "invoke", "-app", "x", "-missing_component_timeout", "50ms", "Other", "a", "none")
	expect(1, "no component offers", "rest", "-app", "x", "-missing_component_timeout", "50ms", "GET", "svc", "path")
	expect(0, "Counter: [a]\n", "get", "-app", "x")
	expect(0, `{"Counter":["a"]}`, "get", "-app", "x", "-o", "json", "-mr")
	expect(1, "Exception raised", "invoke", "-app", "x", "Counter", "stateless", "none")
	expect(0, "Counter: [a, stateless]\n", "get", "-app", "x", "-s", "actor")
	expect(0, `{"n":2}`, "get", "-app", "x", "-t", "Counter", "-i", "a")
	expect(0, "actors [Counter]", "get", "-app", "x", "-s", "sidecars")
	expect(0, "actors [Counter]", "get", "-app", "x", "-s", "sidecar")
	expect(0, "[]", "quarantine", "-app", "x")
	expect(1, "not in quarantine", "quarantine", "-app", "x", "drop", "req-1")
	expect(0, "0 invocations", "drain", "-app", "x")
	expect(0, "1 entities", "purge", "-app", "x")
	expect(0, "{}", "get", "-app", "x", "-t", "Counter", "-i", "a")
	stop()
	select {
	case code := <-ended:
		if code != 143 {
			t.Errorf("the run ended with code %d, want 143 for SIGTERM", code)
		}
	case <-time.After(patience):
		t.Fatal("the run has not ended after " + patience.String())
	}
}

// The second run needs the lock of the directory, which the first one must release.
func TestRunWithDataNeedsNoOtherServer(t *testing.T) {
	dir := t.TempDir()
	for range 2 {
		if code, _, errors := runKAR(t.Context(), "127.0.0.1:0", "run", "-app", "a", "--data", dir, "--", "sh", "-c", "exit 3"); code != 3 {
			t.Errorf("got exit code %d and %q, want that of the application", code, errors)
		}
	}
}

// A command such as "npm start" runs the application as its child, which must not outlive the sidecar.
func TestRunEndsTheChildrenOfItsApplication(t *testing.T) {
	alive := filepath.Join(t.TempDir(), "alive")
	if err := syscall.Mkfifo(alive, 0o600); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { _, err := os.ReadFile(alive); ended <- err }()
	if code, _, errors := runKAR(t.Context(), serve(t), "run", "-app", "x", "--", "sh", "-c", `exec >"$0" 2>&1; sleep 60 &`, alive); code != 0 {
		t.Fatalf("got exit code %d: %s", code, errors)
	}
	select {
	case <-ended:
	case <-time.After(20 * time.Second):
		t.Error("the child of the application still runs")
	}
}

func TestDestructiveCommandRefusesPartsThatItWouldIgnore(t *testing.T) {
	address := serve(t)
	for _, line := range []string{
		"purge -app a b", "purge -app a -app b", "drain -app a b -dry-run", "drain -app a -app b",
		"quarantine -app a drop 1 2", "quarantine -app a -app b release 1",
	} {
		if code, _, errors := runKAR(t.Context(), address, strings.Fields(line)...); code != 2 || !strings.Contains(errors, "nothing was changed") {
			t.Errorf("%s: got %d and %q, want a refusal", line, code, errors)
		}
	}
}
