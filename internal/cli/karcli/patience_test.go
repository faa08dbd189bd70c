//go:build integration

package karcli_test

import (
	"fmt"
	"testing"
	"time"
)

// Goal: routine behaviour of Node's web server neither ends nor blocks an application of kar-sdk.

func TestMethodOutlastsTheRequestTimeoutOfNodeWithH2C(t *testing.T) {
	s := newSite(t, "node")
	p := s.withoutProxy([]string{"-h2c"}, "H2C=1", "REQUEST_TIMEOUT=3000")
	answer := s.beginWaiting(p, "slow")
	time.Sleep(4 * time.Second) // a timeout that does no harm leaves no trace to wait for
	s.expectAlive(p)
	p.release()
	s.expectOnce(p, <-answer)
}

func TestCallOfAMethodCompletesAfterItsApplicationHasClosedItsPort(t *testing.T) {
	s := newSite(t, "node")
	p := s.withoutProxy([]string{"-stop_timeout", "1s"})
	answer := s.begin(1, "leave", fmt.Sprintf("[%q]", p.file))
	p.sidecar.awaitOutput("has closed its port and has not ended")
	<-p.sidecar.running.Done()
	p.release()
	p.sidecar.start()
	s.expect(<-answer, counted(1))
}
