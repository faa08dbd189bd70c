//go:build integration

package karcli_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: no count is lost or repeated when the server, a sidecar and its application end and return alone. Method: all
// are processes, the applications have KAR's published SDKs, and their actors keep the count in memory.

// container is a process that can start again.
type container struct {
	t                 *testing.T
	line, environment []string
	health            string // a URL
	output            livetest.Buffer
	command           *exec.Cmd
	running           context.Context
	kill              func()
}

func newContainer(t *testing.T, health string, line []string, environment ...string) *container {
	c := &container{t: t, line: line, environment: environment, health: health}
	t.Cleanup(func() {
		if c.kill(); t.Failed() {
			text := c.output.String()
			t.Logf("%s:\n%s", line, text[max(0, len(text)-3000):])
		}
	})
	c.start()
	return c
}

// start returns when the process answers, or has ended.
func (c *container) start() {
	c.command = exec.Command(c.line[0], c.line[1:]...)
	c.command.Env, c.command.Stdout, c.command.Stderr = append(os.Environ(), c.environment...), &c.output, &c.output
	var err error
	if c.running, c.kill, err = livetest.Spawn(c.command); err != nil {
		c.t.Fatal(err)
	}
	livetest.Eventually(c.t, "an answer at "+c.health, func() bool { time.Sleep(20 * time.Millisecond); return c.running.Err() != nil || isOK(c.health) })
}

func (c *container) restart() { c.kill(); c.start() }

func (c *container) signal(s os.Signal) {
	if err := c.command.Process.Signal(s); err != nil {
		c.t.Fatal(err)
	}
}

func (c *container) awaitOutput(text string) {
	c.t.Helper()
	livetest.Eventually(c.t, text, func() bool { return strings.Contains(c.output.String(), text) })
}

func isOK(url string) bool { return strings.HasPrefix(send(http.MethodGet, url, ""), "200") }

// site is a server with a sidecar for callers.
type site struct {
	t              *testing.T
	application    []string
	address, front string
	server         *container
}

// sdks has the command of an application for each SDK, a file of that SDK, and the command that installs it.
var sdks = map[string]struct{ command, file, install string }{
	"node":   {"node testdata/node/remember.js", "testdata/node/node_modules/kar-sdk", "npm ci --prefix testdata/node"},
	"python": {"testdata/python/.venv/bin/python testdata/python/remember.py", "testdata/python/.venv/bin/hypercorn", "testdata/python/install"},
}

func newSite(t *testing.T, sdk string) *site {
	fulltest.Slow(t, "kills processes")
	if _, err := os.Stat(sdks[sdk].file); err != nil {
		t.Skipf("the SDK for %s is not installed: run %s in internal/cli/karcli", sdk, sdks[sdk].install)
	}
	t.Parallel()
	s := &site{t: t, application: strings.Fields(sdks[sdk].command), address: livetest.FreeAddress(t)}
	s.server = newContainer(t, "http://"+s.address+"/readyz", launcher.Self("serve", "--data", t.TempDir(), "--listen", s.address, "--partitions", "1",
		"--kar-lease", "1s", "--kar-attempts", "1000"))
	s.front = s.sidecar().url
	return s
}

func withEachSDK(t *testing.T, test func(*site)) {
	for sdk := range sdks {
		t.Run(sdk, func(t *testing.T) { test(newSite(t, sdk)) })
	}
}

type pod struct {
	sidecar, application *container
	url                  string
	environment          []string
	started              *exec.Cmd // the application that has passed its startup probe
}

func (s *site) sidecar(flags ...string) *pod {
	port := livetest.FreePort(s.t)
	p := &pod{url: fmt.Sprint("http://127.0.0.1:", port), environment: []string{fmt.Sprint("KAR_RUNTIME_PORT=", port), fmt.Sprint("KAR_APP_PORT=", livetest.FreePort(s.t))}}
	line := launcher.Self("kar", "run", "-app", "x", "-server", s.address, "-hostname", "127.0.0.1", "-actor_collector_interval", "0", "-v", "info")
	p.sidecar = newContainer(s.t, p.url+"/kar/v1/system/health", append(line, flags...), p.environment...)
	return p
}

func (s *site) pod(flags ...string) *pod {
	p := s.sidecar(append(flags, "-actors", "Counter")...)
	health := "http://127.0.0.1:" + strings.TrimPrefix(p.environment[1], "KAR_APP_PORT=") + "/kar/impl/v1/system/health"
	p.application = newContainer(s.t, health, s.application, p.environment...)
	return p
}

// probe does for the application what a kubelet does, until the pod is ready.
func (p *pod) probe() {
	livetest.Eventually(p.sidecar.t, "the pod is ready", func() bool {
		switch {
		case p.started != p.application.command && isOK(p.url+sidecar.StartedPath):
			p.started = p.application.command
		case p.application.running.Err() != nil || !isOK(p.url+sidecar.AlivePath):
			p.application.restart()
		default:
			return isOK(p.url + "/readyz")
		}
		return false
	})
}

const firstCounter = "/kar/v1/actor/Counter/1"

func (s *site) call(method string, headers ...string) string {
	return send(http.MethodPost, s.front+firstCounter+"/call/"+method, "[]", append(headers, "Content-Type", "application/kar+json")...)
}

func (s *site) expect(got, want string) {
	if s.t.Helper(); !strings.HasPrefix(got, want) {
		s.t.Fatalf("got %s, want %s", got, want)
	}
}

func (s *site) counts(method string, want ...int) {
	s.t.Helper()
	for _, n := range want {
		s.expect(s.call(method), fmt.Sprintf(`200 {"value":%d}`, n))
	}
}

// countsWithProbes counts once, while the application is restarted on demand.
func (s *site) countsWithProbes(p *pod, want int) {
	s.t.Helper()
	answer := make(chan string, 1)
	go func() { answer <- s.call("count") }()
	livetest.Eventually(s.t, "the call returns", func() bool { p.probe(); return len(answer) > 0 })
	s.expect(<-answer, fmt.Sprintf(`200 {"value":%d}`, want))
}

// block sends a method that makes the actor wait for a file, and returns the function that creates the file.
func (s *site) block(method string) (release func()) {
	file := filepath.Join(s.t.TempDir(), "release")
	s.expect(send(http.MethodPost, s.front+firstCounter+"/call/"+method, fmt.Sprintf("[%q]", file), "Pragma", "async"), "202")
	return func() {
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			s.t.Fatal(err)
		}
	}
}

func (s *site) tell() { s.t.Helper(); s.expect(s.call("count", "Pragma", "async"), "202") }

func TestContainersEndAndReturnInEveryOrder(t *testing.T) {
	withEachSDK(t, func(s *site) {
		p, n := s.pod("-app_probes"), 0
		all := map[string]*container{"server": s.server, "sidecar": p.sidecar, "application": p.application}
		tell := func() {
			if isOK(s.server.health) {
				s.tell()
				n++
			}
		}
		p.probe()
		for _, o := range livetest.SampleOutages(s.t, "server", "sidecar", "application") {
			s.t.Log(o)
			for _, name := range o.Ends {
				all[name].kill()
				tell()
			}
			for _, name := range o.Returns {
				all[name].start()
				tell()
			}
			p.probe()
			n++
			s.countsWithProbes(p, n)
		}
	})
}

// moveAway lets the actor count to 1 in a pod, and to 4 in another while the first sidecar stands still.
func (s *site) moveAway(first *pod, meanwhile func()) {
	s.counts("count", 1)
	first.sidecar.signal(syscall.SIGSTOP)
	meanwhile()
	second := s.pod()
	s.counts("count", 2, 3, 4)
	second.sidecar.signal(syscall.SIGTERM)
	<-second.sidecar.running.Done()
}

func TestInstanceFromBeforeTheEndOfALeaseNeitherServesNorStores(t *testing.T) {
	withEachSDK(t, func(s *site) {
		p := s.pod()
		s.moveAway(p, func() {})
		p.sidecar.signal(syscall.SIGCONT)
		s.counts("count", 5)
	})
}

func TestRestartedServerFindsAnInstanceWhoseActorHasRunElsewhere(t *testing.T) {
	withEachSDK(t, func(s *site) {
		p := s.pod()
		s.moveAway(p, s.server.restart)
		p.sidecar.signal(syscall.SIGCONT)
		s.counts("count", 5)
	})
}

func TestInstanceFromBeforeTheSidecarNeitherServesNorStores(t *testing.T) {
	s := newSite(t, "python")
	p := s.pod()
	s.moveAway(p, func() {})
	p.sidecar.restart()
	s.expect(send(http.MethodPut, p.url+firstCounter+"/state/n", "1"), "409")
	s.expect(send(http.MethodPut, p.url+"/kar/v1/actor/Counter/2/state/n", "1"), "201")
	s.counts("count", 5)
}

func TestTellWaitsForTheRestartOfAnApplicationWithoutAConnection(t *testing.T) {
	s := newSite(t, "node")
	p := s.pod()
	s.counts("count", 1)
	p.sidecar.signal(syscall.SIGTERM)
	<-p.sidecar.running.Done()
	p.sidecar.start()
	s.tell()
	p.sidecar.awaitOutput("kar-sdk has not connected")
	s.expect(send(http.MethodGet, p.url+"/readyz", ""), "503")
	p.application.restart()
	s.counts("count", 3)
}

func TestApplicationThatKeepsAStaleInstanceIsRestarted(t *testing.T) {
	s := newSite(t, "node")
	p := s.pod("-app_probes")
	p.probe()
	s.expect(s.call("resist"), "204")
	s.moveAway(p, func() {})
	p.sidecar.signal(syscall.SIGCONT)
	s.tell()
	p.sidecar.awaitOutput("deactivation of a stale instance has failed")
	s.countsWithProbes(p, 6)
}

func TestMethodThatOutlivesItsSidecarStoresNothing(t *testing.T) {
	withEachSDK(t, func(s *site) {
		p := s.pod("-app_probes")
		p.probe()
		release := s.block("late")
		p.application.awaitOutput("waits for the file")
		p.sidecar.restart()
		release()
		livetest.Eventually(s.t, "the method writes, or a reset has ended kar-sdk", func() bool {
			return strings.Contains(p.application.output.String(), "writes late") || p.application.running.Err() != nil
		})
		s.countsWithProbes(p, 1)
		s.expect(send(http.MethodGet, p.url+"/kar/v1/actor/Counter/2/state/n", ""), "404")
	})
}

func TestWithProbesAWriteDuringAStaleDeactivationIsRefused(t *testing.T) {
	const other = "/kar/v1/actor/Counter/2"
	s := newSite(t, "node")
	p := s.pod("-app_probes")
	p.probe()
	release := s.block("linger")
	s.moveAway(p, func() {})
	p.sidecar.signal(syscall.SIGCONT)
	p.application.awaitOutput("waits for the file")
	s.expect(send(http.MethodPost, s.front+other+"/call/note", "[]"), `200 {"value":"the application has a stale instance`)
	s.expect(send(http.MethodPost, s.front+other+"/call/lazy", "[]"), `200 {"value":1}`)
	release()
	livetest.Eventually(t, "the other actor stores its count", func() bool { return send(http.MethodGet, s.front+other+"/state/n", "") == "200 1" })
	s.countsWithProbes(p, 5)
}

func TestProbeFailsForTheApplicationsOwnReasonsAndForThoseOfTheSidecar(t *testing.T) {
	s := newSite(t, "node")
	p := s.pod("-app_probes")
	own := strings.Replace(p.application.health, "127.0.0.1", "", 1)
	ask := func(path, then string) string { return send(http.MethodGet, p.url+path+"?then="+then, "") }
	s.expect(ask(sidecar.StartedPath, sidecar.OwnPort), "200")
	s.expect(ask(sidecar.AlivePath, own), "200 Peachy Keen!")
	s.expect(ask(sidecar.AlivePath, own+"/absent"), "404")
	s.expect(ask(sidecar.AlivePath, p.application.health), "400")
	p.sidecar.restart()
	s.expect(ask(sidecar.AlivePath, own), "503")
	p.application.kill()
	s.expect(ask(sidecar.StartedPath, sidecar.OwnPort), "503")
}

func TestPodOutlastsALongAbsenceOfTheServer(t *testing.T) {
	withEachSDK(t, func(s *site) {
		p := s.pod("-server_away_limit", "1s")
		s.counts("count", 1)
		s.server.kill()
		p.sidecar.awaitOutput("away for too long")
		s.server.start()
		s.counts("count", 2)
	})
}

func TestActorsFollowAnApplicationThatRestartsOrStaysAway(t *testing.T) {
	withEachSDK(t, func(s *site) {
		p := s.pod()
		s.counts("count", 1)
		p.application.restart()
		s.tell()
		s.counts("count", 3)
		p.application.restart() // Python has another answer once it has any instance of the type
		s.expect(send(http.MethodPost, s.front+"/kar/v1/actor/Counter/2/call/count", "[]"), `200 {"value":1}`)
		s.counts("count", 4)
		other := s.pod()
		p.application.kill()
		s.counts("count", 5)
		other.sidecar.kill()
		p.application.start()
		s.counts("count", 6)
	})
}

func TestPodThatStopsDeactivatesItsActorsAndServesThroughItsPause(t *testing.T) {
	s := newSite(t, "node")
	inside := s.sidecar(append([]string{"-actors", "Counter", "--"}, s.application...)...).sidecar
	s.counts("lazy", 1, 2, 3)
	inside.signal(syscall.SIGTERM)
	<-inside.running.Done()

	p := s.pod("-drain", "1h")
	s.counts("lazy", 4, 5, 6)
	p.sidecar.signal(syscall.SIGTERM)
	livetest.Eventually(t, "the count is stored", func() bool { return send(http.MethodGet, p.url+firstCounter+"/state/n", "") == "200 6" })
	s.counts("lazy", 7, 8)
	p.application.kill()
	livetest.Eventually(t, "the sidecar ends", func() bool { return p.sidecar.running.Err() != nil })
	s.pod()
	s.counts("lazy", 9)
}
