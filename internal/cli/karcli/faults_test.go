//go:build integration

package karcli_test

import (
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// failActivation stores the count 7, and makes one call whose activation throws.
func (s *site) failActivation(fault string) {
	state := s.front + firstCounter + "/state/"
	s.expect(send(http.MethodPut, state+"n", "7"), "201")
	s.expect(send(http.MethodPut, state+"fault", fmt.Sprintf("%q", fault)), "201")
	if got := s.call("count"); !strings.Contains(got, "half made") {
		s.t.Fatalf("got %s, want the exception of the activation", got)
	}
	s.expect(send(http.MethodDelete, state+"fault", ""), "200")
}

func TestInstanceWhoseActivationThrowsNeitherServesNorStores(t *testing.T) {
	withEachSDK(t, func(s *site) {
		s.pod()
		s.failActivation("passing")
		s.counts("count", 8)
	})
}

func TestWithProbesAHalfMadeInstanceStoresNothing(t *testing.T) {
	s := newSite(t, "node")
	p := s.pod("-app_probes")
	p.probe()
	s.failActivation("passing")
	s.countsWithProbes(p, 8)
}

func TestPodIsNotReadyWhileItKeepsAHalfMadeInstance(t *testing.T) {
	s := newSite(t, "node")
	p := s.pod()
	s.failActivation("lasting")
	s.expect(send(http.MethodGet, p.url+"/readyz", ""), "503")
	p.application.restart()
	livetest.Eventually(t, "the pod is ready", func() bool { return isOK(p.url + "/readyz") })
	s.counts("count", 8)
}

func TestSidecarEndsACommandThatKeepsAHalfMadeInstance(t *testing.T) {
	s := newSite(t, "node")
	c := s.sidecar(append([]string{"-actors", "Counter", "--"}, s.application...)...).sidecar
	s.failActivation("lasting")
	s.tell()
	livetest.Eventually(t, "the sidecar ends", func() bool { return c.running.Err() != nil })
	c.start()
	s.counts("count", 9)
}

func TestCrashOfADetachedApplicationQuarantinesOnlyTheCulprit(t *testing.T) {
	s := newSite(t, "node")
	s.server.line = append(s.server.line, "--kar-attempts", "1")
	s.server.restart()
	p := s.pod()
	release := s.block("late")
	p.application.awaitOutput("waits for the file")
	s.expect(send(http.MethodPost, s.front+"/kar/v1/actor/Counter/3/call/crash", "[]", "Pragma", "async"), "202")
	s.server.awaitOutput("an attempt is lost")
	release()
	livetest.Eventually(t, "the culprit is in quarantine", func() bool {
		if p.application.running.Err() != nil {
			p.application.start()
		}
		return strings.Contains(s.server.output.String(), "is in quarantine")
	})
	s.pod()
	s.counts("count", 1)
}

func TestFrozenApplicationGetsNoNewActorsAndFailsItsProbe(t *testing.T) {
	s := newSite(t, "node")
	p := s.pod("-app_probes", "-app_silence_limit", "3s")
	p.probe()
	s.counts("lazy", 1)
	p.application.signal(syscall.SIGSTOP)
	p.sidecar.awaitOutput("has answered nothing")
	s.expect(send(http.MethodGet, p.url+sidecar.AlivePath, ""), "503")
	other := s.pod()
	for id := 2; id < 20; id++ {
		s.expect(send(http.MethodPost, fmt.Sprint(s.front, "/kar/v1/actor/Counter/", id, "/call/count"), "[]"), `200 {"value":1}`)
	}
	other.sidecar.kill()
	p.application.signal(syscall.SIGCONT)
	s.counts("lazy", 2)
	s.expect(send(http.MethodPost, s.front+"/kar/v1/actor/Counter/2/call/count", "[]"), `200 {"value":2}`)
	s.expect(send(http.MethodGet, p.url+sidecar.AlivePath, ""), "200")
}
