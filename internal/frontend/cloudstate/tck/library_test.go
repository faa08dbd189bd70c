//go:build integration

package tck_test

import (
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/model"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: user functions with Cloudstate's published libraries run unchanged. Method: they take
// the place of the model in the kit, and a test follows the README of the example.

var libraries = flag.Bool("libraries", false, "download, build and test Cloudstate's support libraries")

const root = "../../../.."

func needLibraries(t *testing.T, programs ...string) {
	if !*libraries {
		t.Skip("downloads and builds a support library of Cloudstate: -libraries runs it, as .ci/run does")
	}
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("%s is not installed", program)
		}
	}
}

var hasNodePackages bool // no test that needs them is parallel

func needNodePackages(t *testing.T) {
	if needLibraries(t, "node", "npm"); !hasNodePackages {
		shell(t, "npm ci --no-audit --prefix examples/cloudstate-cart/js")
		hasNodePackages = true
	}
}

// shell runs a command in the root of the repository, and returns its output.
func shell(t *testing.T, line string) string {
	t.Helper()
	command := exec.CommandContext(t.Context(), "sh", "-c", line)
	command.Dir = root
	output, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", line, err, output)
	}
	return strings.TrimSpace(string(output))
}

func TestProxyConformsWithTheGoLibrary(t *testing.T) {
	needLibraries(t, "go")
	program := filepath.Join(t.TempDir(), "service")
	shell(t, "go build -C internal/frontend/cloudstate/tck/testdata/go-support -o "+program+" tool")
	newKit(t, startProcess(t, livetest.FreeAddress(t), program).listening().address).runCases(cases)
}

// TestProxyConformsWithTheJavaScriptLibrary runs the cases that protocol 0.0 and its library
// can express. They have no value entities, restarts, timeouts or event logs, their actions
// can only reply, and their streamed-in actions throw a ReferenceError.
func TestProxyConformsWithTheJavaScriptLibrary(t *testing.T) {
	needNodePackages(t)
	service := startProcess(t, livetest.FreeAddress(t), "node", "testdata/node/model.js", root, t.TempDir())
	newKit(t, service.listening().address).runCases([]testCase{
		{"discovery", discovery},
		{"reflection", reflection},
		{"function, unary", functionUnary},
		{"function, streamed out", func(k *kit) { streamedOut(k, wire.StatelessFunction_HandleStreamedOut_FullMethodName) }},
		{"function, streamed both ways", functionStreamed},
		{"event-sourced entity, changes", sourcedChanges},
		{"event-sourced entity, forward and side effect", sourced.routing},
		{"event-sourced entity, failure", legacyFailure},
		{"event-sourced entity, HTTP", func(k *kit) { sourced.afterHTTP(k).expectRestart("A") }},
	})
}

// Both functions have the library's default persistence id.
func TestSecondFunctionOfTheJavaScriptLibraryNeedsItsOwnApplication(t *testing.T) {
	needNodePackages(t)
	server := livetest.FreeAddress(t)
	startProcess(t, server, launcher.Self("serve", "--data", t.TempDir(), "--listen", server)...).listening()
	function := func(entity string) string {
		return startProcess(t, livetest.FreeAddress(t), "node", "testdata/node/model.js", root, t.TempDir(), entity).listening().address
	}
	awaitReady := func(proxy *process) {
		livetest.Eventually(t, "the proxy is ready", func() bool {
			response, err := http.Get("http://" + proxy.listening().address + "/readyz")
			return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
		})
	}
	first, second := startProxy(t, function("one"), "--server", server), function("two")
	awaitReady(first)

	refused := startProxy(t, second, "--server", server)
	livetest.Eventually(t, "the second proxy has ended", func() bool {
		select {
		case <-refused.Exited():
			return true
		default:
			return false
		}
	})
	if output := fmt.Sprint(refused.config.Stderr); refused.Code() == 0 || !strings.Contains(output, "its own --app") {
		t.Errorf("got the exit code %d and %s, want a refusal with advice", refused.Code(), output)
	}

	awaitReady(startProxy(t, second, "--server", server, "--app", "debts"))
	awaitReady(startProxy(t, second, "--server", server, "--share-entities"))
	awaitReady(first)
}

// legacyFailure expects a restart after each failure, because protocol 0.0 cannot ask for one.
func legacyFailure(k *kit) {
	e := sourced.entity(k, model.Sourced, "Process")
	e.succeeds(emit("A"), message("A"), emitted("A"))
	e.command(emit("X")+failAction, e.failure(false)).fails("boom")
	e.expectRestart("A")
	e.succeeds("", message("A"), "")
}

func functionUnary(k *kit) { unary(k, wire.StatelessFunction_HandleUnary_FullMethodName) }

// functionStreamed expects the method in each message, unlike in protocol 0.2.
func functionStreamed(k *kit) {
	c := k.open(model.Action, "ProcessStreamed")
	c.send(replyGroups("X"))
	c.gets(message("X"))
	c.send("")
	c.returns()
	s := k.expectCall(wire.StatelessFunction_HandleStreamed_FullMethodName)
	s.proxySends(header(model.Action, "ProcessStreamed") + actionPayload(replyGroups("X")))
	s.serviceSends(reply(model.Action, message("X")))
	s.proxySends(header(model.Action, "ProcessStreamed") + actionPayload(""))
}

// TestCartFollowsItsReadme runs the commands with other addresses and directories, and
// compares their output.
func TestCartFollowsItsReadme(t *testing.T) {
	needLibraries(t, "go", "node", "npm", "curl")
	readme, err := os.ReadFile(root + "/examples/cloudstate-cart/README.md")
	if err != nil {
		t.Fatal(err)
	}
	scratch, address := t.TempDir(), livetest.FreeAddress(t)
	text := strings.NewReplacer("go build -o holdfast ./cmd/holdfast\n", "", "$PWD", scratch, "./cart", scratch+"/cart",
		"--data data", "--server 127.0.0.1:0 --data "+scratch+"/data", "node examples", "node "+root+"/examples",
		"curl -s", "curl -s --noproxy '*'", "127.0.0.1:9000", address).Replace(string(readme))
	var proxy *process
	answers := 0
	for lines := strings.Split(text, "\n"); len(lines) > 0; lines = lines[1:] {
		switch program, rest, _ := strings.Cut(lines[0], " "); program {
		case "go", "npm":
			shell(t, lines[0])
		case "./holdfast":
			if proxy != nil {
				proxy.Kill()
			}
			rest = strings.Replace(rest, " -- ", " --listen "+address+" --user-function "+livetest.FreeAddress(t)+" -- ", 1)
			proxy = startProcess(t, address, launcher.Self(strings.Fields(rest)...)...).listening()
		case "$":
			answers++
			if got := shell(t, rest); got != lines[1] {
				t.Fatalf("%s: got %s, want %s", rest, got, lines[1])
			}
		}
	}
	if answers == 0 {
		t.Error("got no command with output in the README, want some")
	}
}
