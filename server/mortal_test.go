//go:build integration

package server

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// mortal is a server in another process.
type mortal struct {
	runningServer
	*child.Server
	log *child.Log
	dir string
}

// startMortal starts a process and waits until it serves or has ended.
func startMortal(t *testing.T, dir string) *mortal {
	t.Helper()
	m := &mortal{log: new(child.Log), dir: dir}
	process, err := child.Start(child.Config{Command: launcher.Self(), Environment: []string{childVariable + "=" + dir}, Log: m.log})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(process.Kill)
	if err := process.Wait(t.Context()); err != nil && process.Code() != deadly {
		t.Fatalf("%v\n%s", err, m.log)
	}
	address := process.Address()
	m.Server, m.runningServer.Server, m.t = process, &Server{}, t
	m.address.Store(&address)
	return m
}

// TestInputThatCrashesTheProcessBecomesADeadLetter restarts the process after each crash, and
// checks that later messages are processed.
func TestInputThatCrashesTheProcessBecomesADeadLetter(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	m := startMortal(t, dir)
	m.expect("POST", "/v1/entities/mortal/a/die/send?delay=100ms", "2", 202, "")
	m.expect("POST", "/v1/entities/mortal/a/die/send?delay=150ms", "1", 202, "")
	deaths := 0
	for ; deaths < 10 && m.dies(); deaths++ {
		m = startMortal(t, dir)
	}
	if deaths != 5 {
		t.Errorf("the input has ended %d processes, want 5", deaths)
	}
	_, letters := m.ask("GET", "/v1/dead-letters", "")
	if !strings.Contains(letters, "was given up after 5 attempts: the process ended") {
		t.Errorf("dead letters: %s", letters)
	}
	livetest.Eventually(t, "the next message is processed", func() bool {
		_, state := m.ask("GET", "/v1/entities/mortal/a", "")
		return strings.Contains(state, `"state":{"N":1}`)
	})
}

func TestInitialiserRunsAgainAfterACrash(t *testing.T) {
	dir := t.TempDir()
	m := startMortal(t, dir)
	m.expect("POST", "/v1/entities/heir/a/inherit/send?delay=100ms", "1", 202, "")
	if !m.dies() {
		t.Fatal("the process did not end")
	}
	m = startMortal(t, dir)
	livetest.Eventually(t, "the delayed message is processed", func() bool { // its order with other messages is undefined
		_, state := m.ask("GET", "/v1/entities/heir/a", "")
		return strings.Contains(state, `"Worth":41`)
	})
	m.expect("POST", "/v1/entities/heir/a/inherit", "1", 200, "42")
	_, state := m.ask("GET", "/v1/entities/heir/a", "")
	if !strings.Contains(state, `"Worth":42`) || strings.Contains(state, `"ID":""`) {
		t.Errorf("the state is %s", state)
	}
}

func TestActivityThatCrashesTheProcessBecomesADeadLetter(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	m := startMortal(t, dir)
	m.expect("POST", "/v1/entities/mortal/a/doom", "", 200, "")
	deaths := 0
	for ; deaths < 10 && m.dies(); deaths++ {
		m = startMortal(t, dir)
	}
	if deaths != 5 {
		t.Errorf("the activity has ended %d processes, want 5", deaths)
	}
	_, letters := m.ask("GET", "/v1/dead-letters", "")
	if !strings.Contains(letters, "quarantined: activity jump was given up: the process ended in each of 5 attempts") {
		t.Errorf("dead letters: %s", letters)
	}
}

// dies lets handlers end the process. It waits until one has, or there is a dead letter.
func (m *mortal) dies() bool {
	m.t.Helper()
	if err := os.WriteFile(m.dir+mayExit, nil, 0o600); err != nil {
		m.t.Fatal(err)
	}
	for end := time.Now().Add(20 * time.Second); time.Now().Before(end); {
		select {
		case <-m.Exited():
			if m.Code() != deadly {
				m.t.Fatalf("the process ended with %v: %s", m.Err(), m.log)
			}
			return true
		case <-time.After(20 * time.Millisecond):
		}
		_, letters, err := send(m.t.Context(), "GET", "http://"+m.Address()+"/v1/dead-letters", "")
		if err == nil && strings.Contains(letters, `"id"`) {
			return false
		}
	}
	m.t.Fatal("timeout: want the end of the process or a dead letter")
	return false
}
