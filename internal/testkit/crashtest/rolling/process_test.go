//go:build integration

package rolling

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/internal/testkit/releasetest"
)

// patience is far longer than a busy machine needs for a request or a stop.
const patience = 2 * time.Minute

// release is the program with one version of Holdfast.
type release struct {
	name, program string
	flags         []string // of its servers
}

func (r release) with(flags ...string) release {
	r.flags = slices.Concat(r.flags, flags)
	return r
}

// lastBuilt is the program of an earlier test. It exists while that test waits in Parallel.
var lastBuilt string

// buildReleases returns the last release and this tree. A test calls it before Parallel.
func buildReleases(t *testing.T) (old, ours release) {
	if !fulltest.Named("LastRelease") {
		t.Skip("it compiles the last release: -run LastRelease runs it")
	}
	old = release{name: releasetest.Version, program: filepath.Join(t.TempDir(), "office")}
	if os.Link(lastBuilt, old.program) != nil {
		releasetest.Go(t, "test", "-c", "-tags=integration", "-vet=off", "-trimpath", "-buildvcs=false", "-o", old.program, "app_test.go")
		lastBuilt = old.program
	}
	return old, release{name: "tree", program: os.Args[0]}
}

// role is the value of roleVariable.
type role []string

func (r role) environment() string { return roleVariable + "=" + strings.Join(r, "\n") }

// process is a server or a worker, through all its lives. It keeps its address.
type process struct {
	*child.Server
	t         *testing.T
	name      string
	role      role
	arguments []string
	release   release // of the present life
	address   string
	services  string // the address for the clients of services
	client    *holdfast.Client
	log       child.Log
}

func newProcess(t *testing.T, name string, arguments ...string) *process {
	p := &process{t: t, name: name, address: livetest.FreeAddress(t)}
	p.arguments = append(arguments, "--listen", p.address, "--log-format", "json")
	p.client = holdfast.Dial("http://" + p.address)

	t.Cleanup(func() {
		p.kill()
		p.client.Conn().(io.Closer).Close()
		if t.Failed() {
			t.Logf("the log of %s:\n%s", p, strings.Join(p.log.Last(40), "\n"))
		}
	})
	return p
}

// newServer returns a server that has not started. A busy machine must not make it refuse the drill's requests.
func newServer(t *testing.T, name string, flags ...string) *process {
	return newProcess(t, name, append([]string{"serve", "--no-overload-control"}, flags...)...)
}

func (p *process) String() string { return p.name + " (" + p.release.name + ")" }

// launch kills the present life, and begins the next one without waiting for it.
func (p *process) launch(r release) {
	p.t.Helper()
	p.kill()
	p.release = r

	command := append([]string{r.program}, p.arguments...)
	if p.arguments[0] == "serve" {
		command = append(command, r.flags...)
	}
	life, err := child.Start(child.Config{Command: command, Environment: []string{p.role.environment()}, Log: &p.log})
	must(p.t, err)
	p.Server = life
}

// replace is launch, and waits until the new life is ready.
func (p *process) replace(r release) {
	p.t.Helper()
	p.launch(r)
	p.awaitReady()
}

func (p *process) awaitReady() {
	p.t.Helper()
	livetest.Eventually(p.t, p.String()+" is ready", func() bool {
		if !p.Running() {
			p.t.Fatalf("%s has ended: %v", p, p.Err())
		}
		_, err := p.ask("GET", "/readyz", "")
		return err == nil
	})
}

func (p *process) kill() {
	if p.Server != nil && p.Running() {
		p.Kill()
	}
}

// stop shuts the process down gracefully.
func (p *process) stop() {
	p.t.Helper()
	if !p.Stop(patience) || p.Err() != nil {
		p.t.Fatalf("%s has stopped with %v, want a complete shutdown", p, p.Err())
	}
}

// ask makes a request to the HTTP interface, and returns the body of a successful response.
func (p *process) ask(method, path, body string) (string, error) {
	return p.askAt(p.address, method, path, body)
}

// askAt is ask for any address of the process. The headers are pairs of name and value.
func (p *process) askAt(address, method, path, body string, headers ...string) (string, error) {
	ctx, cancel := context.WithTimeout(p.t.Context(), patience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, "http://"+address+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	request.Close = true // A kept connection may belong to an earlier life.
	request.Header.Set("Content-Type", "application/json")
	for pair := range slices.Chunk(headers, 2) {
		request.Header.Set(pair[0], pair[1])
	}

	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %s at %s: status %d: %s", method, path, p, response.StatusCode, text)
	}
	return string(text), err
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// await repeats an attempt until it succeeds. At the end of livetest's patience, it fails with the last error.
func await(t *testing.T, attempt func() error) {
	t.Helper()
	var err error
	livetest.Wait(func() bool {
		if err = attempt(); err != nil {
			time.Sleep(20 * time.Millisecond) // Most attempts cost the servers a request.
		}
		return err == nil
	})
	must(t, err)
}
