//go:build integration

package karcli_test

import (
	"bytes"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: the examples do what their READMEs say. Method: the test runs the commands
// of a README, with free ports and another directory for the data. Their output
// must be the text that the README shows.

// readme runs the commands of a README.
type readme struct {
	t       *testing.T
	replace *strings.Replacer
	address string
	output  string // of the last command
}

func newReadme(t *testing.T, needs string) *readme {
	if _, err := exec.LookPath("node"); err != nil {
		t.Skip("node is not installed")
	}
	if _, err := os.Stat(needs); err != nil {
		t.Skipf("%s does not exist: run npm ci in examples/kar-js", needs)
	}
	port, runtime, app := livetest.FreePort(t), livetest.FreePort(t), livetest.FreePort(t)
	r := &readme{t: t, address: fmt.Sprintf("127.0.0.1:%d", port)}
	r.replace = strings.NewReplacer("127.0.0.1:7070", r.address, "127.0.0.1:3500", fmt.Sprintf("127.0.0.1:%d", runtime),
		"-runtime_port 3500", fmt.Sprintf("-runtime_port %d", runtime), "-app_port 8080", fmt.Sprintf("-app_port %d", app),
		"./holdfast", launcher.Self()[0], "--data data", "--data "+filepath.Join(t.TempDir(), "data"))
	return r
}

func (r *readme) run(path string) {
	text, err := os.ReadFile(path)
	if err != nil {
		r.t.Fatal(err)
	}
	for n, part := range strings.Split(string(text), "```") {
		language, block, _ := strings.Cut(part, "\n")
		if n%2 == 0 {
			continue
		}
		switch language {
		case "sh":
			for _, line := range strings.Split(strings.TrimSpace(block), "\n") {
				r.command(line)
			}
		case "console":
			for _, shown := range strings.Split(block, "$ ")[1:] {
				line, want, _ := strings.Cut(shown, "\n")
				r.command(line)
				r.compare(line, want)
			}
		case "text":
			r.compare("the last command", block)
		}
	}
}

// command runs a command to its end, or until the end of the test if it serves.
func (r *readme) command(line string) {
	r.t.Helper()
	if strings.HasPrefix(line, "go build ") || strings.HasPrefix(line, "npm ci ") {
		return // done before the test
	}
	var output bytes.Buffer
	c, err := launcher.Start(launcher.Config{Command: []string{"bash", "-c", "cd ../../.. && exec " + r.replace.Replace(line)},
		Environment: []string{"HOLDFAST_SERVER=" + r.address}, Stdout: &output, Stderr: &output})
	if err != nil {
		r.t.Fatal(err)
	}
	if strings.Contains(line, " serve ") || strings.Contains(line, "hello.js") || strings.Contains(line, "bank.js") {
		r.t.Cleanup(func() {
			c.Stop(patience)
			if r.t.Failed() {
				r.t.Logf("%s:\n%s", line, &output)
			}
		})
		r.waitServing(line)
		return
	}
	select {
	case <-c.Exited():
	case <-time.After(patience):
		c.Kill()
	}
	if r.output = output.String(); c.Err() != nil {
		r.t.Errorf("%s: %v\n%s", line, c.Err(), r.output)
	}
}

// waitServing waits until a command that serves accepts requests.
func (r *readme) waitServing(line string) {
	if strings.Contains(line, " serve ") {
		livetest.Eventually(r.t, "the server is ready", func() bool {
			response, err := http.Get("http://" + r.address + "/readyz")
			if err != nil {
				return false
			}
			_ = response.Body.Close()
			return response.StatusCode == 200
		})
		return
	}
	if !strings.Contains(line, " -runtime_port ") {
		return // callers wait for the application by themselves
	}
	livetest.Eventually(r.t, "the sidecar accepts connections", func() bool {
		conn, err := net.Dial("tcp", r.replace.Replace("127.0.0.1:3500"))
		if err != nil {
			return false
		}
		_ = conn.Close()
		return true
	})
}

// compare compares the output of the last command, without the prefix that the
// command line writes before lines of an application.
func (r *readme) compare(command, want string) {
	r.t.Helper()
	var got []string
	for _, line := range strings.Split(strings.TrimSpace(r.output), "\n") {
		if _, after, ok := strings.Cut(line, "[STDOUT] "); ok {
			line = after
		}
		got = append(got, line)
	}
	if joined := strings.Join(got, "\n"); joined != strings.TrimSpace(want) {
		r.t.Errorf("%s: got\n%s\nwant\n%s", command, joined, want)
	}
}

func TestExampleWithTheSDKDoesWhatItsReadmeShows(t *testing.T) {
	fulltest.Slow(t, "runs Node")
	newReadme(t, "../../../examples/kar-js/node_modules/kar-sdk").run("../../../examples/kar-js/README.md")
}

func TestExampleWithCurlDoesWhatItsReadmeShows(t *testing.T) {
	fulltest.Slow(t, "runs Node")
	newReadme(t, "../../../examples/kar-curl/hello.js").run("../../../examples/kar-curl/README.md")
}
