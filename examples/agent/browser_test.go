//go:build integration

package main

import (
	"flag"
	"net/http"
	"os"
	"os/exec"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

var browser = flag.Bool("browser", false, "run the test in Chromium; .ci/run browser installs its tools")

// deploymentVariable names the code of a process that serves.
const deploymentVariable = "AGENT_TEST_DEPLOYMENT"

// TestMain runs the tests, or a deployment of the example if a test has started this program.
func TestMain(m *testing.M) {
	switch deployment := os.Getenv(deploymentVariable); deployment {
	case "":
		os.Exit(m.Run())
	case "original":
		main()
	default:
		chosen, flags := modelOfFlags()
		a := agent{prompt: "A new prompt.", model: chosen, refund: logRefund}
		app := a.app(conversations.Handle(a.converse))
		if deployment == "edition" {
			app = secondEdition(a)
		}
		server.Main(app, server.Site("off", routes), flags)
	}
}

// The script has the checks and the mock of the model. Its requests to the test kill and start the server.
func TestPageEndsWithTheRecordedReplyInABrowser(t *testing.T) {
	if !*browser {
		t.Skip("needs Chromium and Node: .ci/run browser runs it")
	}
	chromium, err := exec.LookPath("chromium")
	if err != nil {
		t.Fatal(err)
	}
	data := t.TempDir()
	api := livetest.FreeAddress(t)
	site := livetest.FreeAddress(t)
	var mu sync.Mutex
	kill := func() {}
	defer func() { kill() }()
	control := livetest.NewUnstartedServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		kill()
		serve := exec.Command(os.Args[0], append([]string{"--data", data, "--listen", api, "--site", site}, r.URL.Query()["flag"]...)...)
		serve.Env = append(os.Environ(), deploymentVariable+"="+r.URL.Query().Get("deployment"), keyVariable+"=secret")
		serve.Stderr = t.Output()
		_, end, err := livetest.Spawn(serve)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		kill = end
	}))
	control.Start()
	defer control.Close()
	script := exec.CommandContext(t.Context(), "node", "testdata/page.js", "http://"+site, "http://"+api, control.URL, chromium)
	out, err := script.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Fatal(err)
	}
}
