// Package livetest helps tests of real goroutines, ports and processes, which have no event to wait for.
// Other tests use testing/synctest or a simulated world.
//
// Invariants:
//
//  1. The package imports only the standard library, so the tests of any package can import it.
package livetest

import (
	"bytes"
	"net"
	"sync"
	"testing"
	"time"
)

const (
	// patience is far longer than a busy machine needs for something that must happen.
	patience = 2 * time.Minute

	// pauseMax bounds the pause between two checks, and so the time that a test loses by polling.
	pauseMax = 5 * time.Millisecond
)

// Wait polls until the condition holds. It returns false after two minutes.
func Wait(holds func() bool) bool {
	end := time.Now().Add(patience)
	for pause := time.Millisecond; !holds(); pause = min(2*pause, pauseMax) {
		if time.Now().After(end) {
			return false
		}
		time.Sleep(pause)
	}
	return true
}

// Eventually waits until the condition holds, and stops the test after two minutes.
func Eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	if !Wait(holds) {
		t.Fatalf("not within %v: %s", patience, what)
	}
}

// Listen listens on a free port of 127.0.0.1 until the test ends.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	return listener
}

// FreePort returns a port of 127.0.0.1 on which nothing listens. Another process may take it, so
// prefer Listen.
func FreePort(t testing.TB) int {
	t.Helper()
	for range portAttempts {
		listener := Listen(t)
		port := listener.Addr().(*net.TCPAddr).Port
		_ = listener.Close()
		if _, repeated := givenPorts.LoadOrStore(port, true); !repeated {
			return port
		}
	}
	t.Fatalf("the system has offered %d ports that tests have already", portAttempts)
	return 0
}

// givenPorts has the results of FreePort. The system may offer a port again before a test has used it.
var givenPorts sync.Map

// portAttempts is ample: a process takes a few hundred of some thousand ports.
const portAttempts = 100

// Buffer collects a log or the output of a process. It is safe for concurrent use.
type Buffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

// Write appends p. It never fails.
func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

// String returns all that was written.
func (b *Buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}
