//go:build integration

package karcli_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/faulttest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: a call counts once, and its attempts never overlap, when connections to a living application fail. Method: the
// applications have KAR's published SDKs, and their sidecar calls them through a faulty proxy.

const unansweredLog = "got no answer and may still run"

// proxied is a pod with a proxy before its application.
type proxied struct {
	*pod
	proxy *faulttest.Proxy
	file  string // releases the methods that wait
}

// proxied starts a pod. With inside, the sidecar starts the application.
func (s *site) proxied(inside, h2c bool, flags ...string) *proxied {
	port := livetest.FreePort(s.t)
	address := fmt.Sprint("127.0.0.1:", port)
	p := &proxied{proxy: faulttest.New(s.t, faulttest.Config{Target: address, HTTP: true}), file: filepath.Join(s.t.TempDir(), "release")}
	_, proxyPort, _ := strings.Cut(p.proxy.Address(), ":")
	flags = append(flags, "-actors", "Counter", "-app_port", proxyPort)
	command := []string{"env", fmt.Sprint("KAR_APP_PORT=", port)}
	if h2c {
		flags = append(flags, "-h2c")
		command = append(command, "H2C=1")
	}
	command = append(command, s.application...)
	if inside {
		flags = append(append(flags, "--"), command...)
	}
	health := "http://" + address + "/kar/impl/v1/system/health"
	s.t.Log(flags)
	p.pod = s.sidecar(flags...)
	if inside {
		p.application = p.sidecar
	} else {
		p.application = newContainer(s.t, health, command, p.environment...)
	}
	return p
}

func (p *proxied) release() {
	if err := os.WriteFile(p.file, nil, 0o600); err != nil {
		p.sidecar.t.Fatal(err)
	}
}

// begin calls a method of an actor in the background.
func (s *site) begin(id int, method, arguments string) chan string {
	answer := make(chan string, 1)
	go func() {
		answer <- send(http.MethodPost, fmt.Sprint(s.front, "/kar/v1/actor/Counter/", id, "/call/", method), arguments, "Content-Type", "application/kar+json")
	}()
	return answer
}

// beginWaiting returns when a method of the first actor waits for its file.
func (s *site) beginWaiting(p *proxied, method string) chan string {
	answer := s.begin(1, method, fmt.Sprintf("[%q]", p.file))
	p.application.awaitOutput("waits for the file")
	return answer
}

// countInOthers calls several actors at once, in rounds. The first round is sequential, because an activation in Python
// takes so much of the processor that several of them run into the timeout of the SDK.
func (s *site) countInOthers(actors, rounds int) {
	const first = 10
	for id := range actors {
		s.expect(<-s.begin(first+id, "lazy", "[]"), counted(1))
	}
	for n := 2; n <= rounds; n++ {
		var answers []chan string
		for id := range actors {
			answers = append(answers, s.begin(first+id, "lazy", "[]"))
		}
		for _, answer := range answers {
			s.expect(<-answer, counted(n))
		}
	}
}

func counted(n int) string { return fmt.Sprintf(`200 {"value":%d}`, n) }

// expectOnce checks that the first actor has counted one call, and that a later write stays.
func (s *site) expectOnce(p *proxied, answer string) {
	s.t.Helper()
	entry := s.front + firstCounter + "/state/n"
	s.expect(answer, counted(1))
	s.expect(send(http.MethodGet, entry, "")+".", "200 1.")
	s.expect(send(http.MethodPut, entry, "7"), "20")
	p.release()
	s.expect(<-s.begin(2, "count", "[]"), "200")
	s.expect(send(http.MethodGet, entry, ""), "200 7")
}

// withoutProxy starts a sidecar with a command, whose callbacks no proxy delays.
func (s *site) withoutProxy(flags []string, environment ...string) *proxied {
	line := append(append(flags, "-actors", "Counter", "--", "env"), environment...)
	p := &proxied{pod: s.sidecar(append(line, s.application...)...), file: filepath.Join(s.t.TempDir(), "release")}
	p.application = p.sidecar
	return p
}

// awaitKill waits for the end of a sidecar that has killed its application, and starts it again.
func (s *site) awaitKill(p *proxied) {
	p.sidecar.awaitOutput("so the application was killed")
	<-p.sidecar.running.Done()
	if p.sidecar.command.ProcessState.Success() {
		s.t.Error("the sidecar has exited with 0, which a supervisor may take for a stop on purpose")
	}
	p.sidecar.start()
}

func (s *site) expectAlive(p *proxied) {
	s.t.Helper()
	if strings.Contains(p.sidecar.output.String(), unansweredLog) || strings.Contains(s.server.output.String(), "an attempt is lost") {
		s.t.Error("an attempt is lost, or the application was ended")
	}
}

// awaitListening returns when the application answers through its proxy.
func (s *site) awaitListening(p *proxied) {
	livetest.Eventually(s.t, "the application is ready", func() bool { return isOK(p.url + "/readyz") })
}

func endsAfter(fault faulttest.Fault, h2c bool) func(*site) {
	return func(s *site) {
		p := s.proxied(true, h2c)
		s.awaitListening(p)
		s.expect(<-s.begin(2, "lazy", "[]"), counted(1))
		answer := s.beginWaiting(p, "once")
		p.proxy.Break(fault, "")
		s.awaitKill(p)
		s.expectOnce(p, <-answer)
		if s.application[0] == "node" { // only its actors store their count in a deactivation
			s.expect(<-s.begin(2, "count", "[]"), counted(3))
		}
	}
}

func TestApplicationThatHalfFails(t *testing.T) {
	node := func(scenario func(*site)) func(*testing.T) {
		return func(t *testing.T) { scenario(newSite(t, "node")) }
	}
	faulttest.RunRow(t, "kar", faulttest.Scenarios{
		faulttest.WhenClosed: func(t *testing.T) {
			withEachSDK(t, endsAfter(faulttest.CutAfter, false))
			withEachSDK(t, endsAfter(faulttest.CutAfter, true))
		},
		faulttest.WhenSilent: func(t *testing.T) {
			t.Run("http1", node(func(s *site) { whenSilent(s, false) }))
			t.Run("h2c", node(func(s *site) { whenSilent(s, true) }))
		},
		faulttest.WhenTrickling: node(whenTrickling),
		faulttest.WhenGoingAway: func(t *testing.T) {
			t.Run("answered", func(t *testing.T) { whenGoingAway(newSite(t, "python")) })
			t.Run("cut", func(t *testing.T) { endsAfter(faulttest.GoAwayCut, true)(newSite(t, "python")) })
		},
		faulttest.WhenForeignPage: func(t *testing.T) { withEachSDK(t, whenForeignPage) },
		faulttest.WhenOneClient:   node(whenOneSidecarIsCutOff),
		faulttest.WhenOneObject:   node(whenOneActorHangs),
	})
}

func whenSilent(s *site, h2c bool) {
	p := s.proxied(true, h2c)
	s.awaitListening(p)
	silence := p.proxy.Inject(faulttest.Rule{Fault: faulttest.SilentAfter, Contains: "/once", Times: 1})
	answer := s.beginWaiting(p, "once")
	if connections := p.proxy.Connections(); h2c {
		livetest.Eventually(s.t, "a new connection", func() bool { return isOK(p.url+"/readyz") && p.proxy.Connections() > connections })
	}
	s.expect(<-s.begin(2, "count", "[]"), counted(1))
	if s.expectAlive(p); len(answer) > 0 || silence.Hits() != 1 {
		s.t.Fatalf("got %d answers and %d silent connections, want 0 and 1", len(answer), silence.Hits())
	}
	p.proxy.Break(faulttest.CutAfter, "")
	s.awaitKill(p)
	s.expectOnce(p, <-answer)
}

func whenTrickling(s *site) {
	p := s.proxied(true, false)
	s.awaitListening(p)
	trickle := p.proxy.Inject(faulttest.Rule{Fault: faulttest.Trickle, Contains: "/1/count", Pause: time.Hour})
	answer := s.begin(1, "count", "[]")
	livetest.Eventually(s.t, "the answer trickles", func() bool { return trickle.Hits() > 0 })
	s.expect(<-s.begin(2, "count", "[]"), counted(1))
	trickle.End()
	s.expectOnce(p, <-answer)
	s.expectAlive(p)
}

func whenGoingAway(s *site) {
	p := s.proxied(true, true)
	s.awaitListening(p)
	answer := s.beginWaiting(p, "slow")
	p.proxy.Inject(faulttest.Rule{Fault: faulttest.GoAway, Contains: "/lazy"})
	s.countInOthers(5, 4)
	p.proxy.Break(faulttest.GoAway, "")
	p.release()
	s.expectOnce(p, <-answer)
	s.expectAlive(p)
}

func whenForeignPage(s *site) {
	p := s.proxied(true, false)
	s.awaitListening(p)
	p.proxy.Inject(faulttest.Rule{Fault: faulttest.ForeignPage, Contains: "/count", Times: 1})
	s.tell()
	s.awaitKill(p)
	s.counts("count", 2)
}

func whenOneSidecarIsCutOff(s *site) {
	p := s.proxied(false, false)
	s.counts("count", 1)
	s.pod()
	p.proxy.Close()
	s.counts("count", 2)
	s.expect(send(http.MethodGet, p.url+"/readyz", ""), "503")
}

func whenOneActorHangs(s *site) {
	p := s.proxied(true, true)
	s.awaitListening(p)
	hang := p.proxy.Inject(faulttest.Rule{Fault: faulttest.Hang, Contains: "/Counter/1/"})
	s.tell()
	livetest.Eventually(s.t, "the method hangs", func() bool { return hang.Hits() > 0 })
	for n := 1; n <= 150; n++ { // more than one connection takes
		s.expect(<-s.begin(2, "count", "[]"), counted(n))
	}
	s.expectAlive(p)
	hang.End()
	p.proxy.Break(faulttest.CutAfter, "")
	s.awaitKill(p)
	s.counts("count", 2)
}

func TestUnansweredMethodWaitsForTheRestartOfADetachedApplication(t *testing.T) {
	withEachSDK(t, func(s *site) {
		p := s.proxied(false, false)
		answer := s.beginWaiting(p, "once")
		p.proxy.Break(faulttest.CutAfter, "")
		p.sidecar.awaitOutput(unansweredLog)
		s.expect(send(http.MethodGet, p.url+"/readyz", ""), "503 a callback got no answer")
		s.expect(<-s.begin(3, "count", "[]"), counted(1))
		p.release()
		p.application.awaitOutput("has written late")
		p.application.restart() // the proxy's port stays open
		s.expectOnce(p, <-answer)
		s.awaitListening(p)
	})
}

func TestProbeRestartsAnApplicationWithAnUnansweredMethod(t *testing.T) {
	withEachSDK(t, func(s *site) {
		p := s.proxied(false, false, "-app_probes")
		p.probe()
		answer := s.beginWaiting(p, "once")
		p.proxy.Break(faulttest.CutAfter, "")
		livetest.Eventually(s.t, "the call returns", func() bool {
			p.probe()
			return len(answer) > 0
		})
		s.expectOnce(p, <-answer)
	})
}

// Hypercorn ends a connection after 1,000 requests.
func TestLongMethodOutlastsThousandsOfOtherCalls(t *testing.T) {
	withEachSDK(t, func(s *site) {
		p := s.withoutProxy([]string{"-h2c"}, "H2C=1")
		answer := s.beginWaiting(p, "slow")
		s.countInOthers(10, 110)
		p.release()
		s.expectOnce(p, <-answer)
		s.expectAlive(p)
	})
}

// Uvicorn closes the connection after the answer.
func TestExceptionsDoNotEndAnApplication(t *testing.T) {
	s := newSite(t, "python")
	p := s.withoutProxy(nil)
	for range 20 {
		for range 5 {
			s.expect(s.call("fail", "Pragma", "async"), "202")
		}
		s.expect(s.call("fail"), `200 {"error":true`)
	}
	s.expectAlive(p)
}

// After a long pause of its event loop, Node closes the connections that were idle before it, with their requests unread.
func TestBusyApplicationIsNotEndedForItsExpiredConnections(t *testing.T) {
	s := newSite(t, "node")
	p := s.withoutProxy(nil, "KEEP_ALIVE=1000")
	first := s.beginWaiting(p, "slow")
	s.expect(<-s.begin(2, "count", "[]"), counted(1))
	p.release()
	s.expect(<-first, counted(1)) // two connections are idle now
	s.begin(1, "busy", "[2500]")
	p.application.awaitOutput("is busy")
	s.expect(<-s.begin(2, "count", "[]"), counted(2))
	s.expectAlive(p)
}
