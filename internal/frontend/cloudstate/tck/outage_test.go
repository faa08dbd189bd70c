//go:build integration

package tck_test

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/model"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func TestGoLibraryEndsAndReturnsInEveryOrder(t *testing.T) {
	needLibraries(t, "go")
	program := filepath.Join(t.TempDir(), "service")
	shell(t, "go build -C internal/frontend/cloudstate/tck/testdata/go-support -o "+program+" tool")
	runOutages(t, program)
}

func TestJavaScriptLibraryEndsAndReturnsInEveryOrder(t *testing.T) {
	needNodePackages(t)
	runOutages(t, "node", "testdata/node/model.js", root, t.TempDir())
}

// appender returns a function that appends to one entity through a proxy, and expects all earlier changes.
func appender(t *testing.T) func(proxy *process) {
	want := 0
	return func(proxy *process) {
		t.Helper()
		response, err := (&drill{proxy: dial(t, proxy.address)}).invoke(t.Context(), "/"+model.Sourced+"/Process", model.Append(model.Sourced, "a", "x"))
		want++
		if _, got := stateOf(response); err != nil || got != want {
			t.Fatalf("got %d changes and the error %v, want %d and none", got, err, want)
		}
	}
}

// runOutages kills and starts the server, a proxy and its function. Another proxy changes their entity meanwhile.
func runOutages(t *testing.T, command ...string) {
	address := livetest.FreeAddress(t)
	server := startProcess(t, address, launcher.Self("serve", "--data", t.TempDir(), "--listen", address, "--partitions", "1")...).listening()
	other := startProxy(t, startProcess(t, livetest.FreeAddress(t), command...).listening().address, "--server", address)
	function := startProcess(t, livetest.FreeAddress(t), command...).listening()
	proxy := startProxy(t, function.address, "--server", server.address)
	all, add := map[string]*process{"server": server, "proxy": proxy, "function": function}, appender(t)
	add(proxy)
	for _, o := range livetest.SampleOutages(t, "server", "proxy", "function") {
		t.Log(o)
		for _, name := range o.Ends {
			if all[name].Kill(); accepts(server.address) {
				add(other)
			}
		}
		for _, name := range o.Returns {
			all[name].start()
			if all[name].listening(); accepts(server.address) {
				add(other)
			}
		}
		add(proxy)
	}
}

func TestProxyServesAfterSIGTERMUntilItsFunctionHasEnded(t *testing.T) {
	fulltest.Slow(t, "stops processes")
	function := startProcess(t, livetest.FreeAddress(t), launcher.Self("model")...).listening()
	proxy, add := startProxy(t, function.address, "--server", "127.0.0.1:0", "--data", t.TempDir(), "--drain", "1h"), appender(t)
	add(proxy)
	go proxy.Stop(*patience)
	for range 50 {
		add(proxy)
	}
	if got := fetch(http.MethodGet, proxy.address+"/metrics", ""); !strings.Contains(got, "cloudstate_") {
		t.Errorf("got %s, want the metrics", got)
	}
	function.Kill()
	if <-proxy.Exited(); proxy.Code() != 0 {
		t.Errorf("got the exit code %d, want 0", proxy.Code())
	}
}
