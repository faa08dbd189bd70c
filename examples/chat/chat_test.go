//go:build integration

package main

import (
	"flag"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

var browser = flag.Bool("browser", false, "run the test in Chromium; .ci/run chat installs its tools")

// TestMain runs the tests, or the example if a test has started this program.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "serve" {
		main()
		return
	}
	os.Exit(m.Run())
}

func TestGuideHasTheScriptOfThePage(t *testing.T) {
	guide, err := os.ReadFile("../../docs/guide/how-to/feeds.md")
	follow := regexp.MustCompile(`(?s)function follow.*?\n}\n`).FindString(page)
	if err != nil || follow == "" || !strings.Contains(string(guide), follow) {
		t.Fatalf("the guide lacks %q (error %v)", follow, err)
	}
}

// The script has the checks. It starts and kills the server by requests to the test.
func TestEachTabHasEveryMessageOnceAndInOrder(t *testing.T) {
	if !*browser {
		t.Skip("needs Chromium, nginx and Node: .ci/run chat runs it")
	}
	chromium, err := exec.LookPath("chromium")
	if err != nil {
		t.Fatal(err)
	}
	data, api, site, proxy := t.TempDir(), livetest.FreeAddress(t), livetest.FreeAddress(t), livetest.Listen(t)
	livetest.Nginx(t, proxy, "location / { proxy_pass http://"+site+"; proxy_set_header Host $http_host; }")
	var mu sync.Mutex
	kill := func() {}
	defer func() { kill() }()
	control := livetest.NewUnstartedServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if r.URL.Path == "/kill" {
			kill()
			return
		}
		serve := exec.Command(os.Args[0], "serve", "--data", data, "--listen", api, "--site", site)
		serve.Stderr = t.Output()
		if _, end, err := livetest.Spawn(serve); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		} else {
			kill = end
		}
	}))
	control.Start()
	defer control.Close()
	script := exec.CommandContext(t.Context(), "node", "testdata/tabs.js", "http://"+proxy.Addr().String(), "http://"+api, control.URL, chromium)
	if out, err := script.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
