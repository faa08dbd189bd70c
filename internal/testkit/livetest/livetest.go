// Package livetest helps tests of real goroutines, ports and processes, which have no event to wait for.
// Other tests use testing/synctest or a simulated world.
//
// Invariants:
//
//  1. The package imports only the standard library and ports, so the tests of any other package can import it.
package livetest

import (
	"bytes"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/ports"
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

// Listen listens on a FreeAddress until the test ends. After an earlier Close, the address refuses connections.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	listener, err := net.Listen("tcp", FreeAddress(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	return listener
}

// FreePort returns a port of 127.0.0.1 on which nothing listens. It is reserved until the test ends.
func FreePort(t testing.TB) int {
	t.Helper()
	port, err := ports.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(port.Release)
	return port.Number()
}

// FreeAddress returns 127.0.0.1 with a FreePort.
func FreeAddress(t testing.TB) string {
	t.Helper()
	return "127.0.0.1:" + strconv.Itoa(FreePort(t))
}

// AwaitClosed waits until a port of 127.0.0.1 refuses connections. A test that starts processes needs it before it listens
// on a port again: until its exec, each new child has a copy of the listener that the test has just closed.
func AwaitClosed(t testing.TB, port int) {
	t.Helper()
	address := "127.0.0.1:" + strconv.Itoa(port)
	Eventually(t, address+" is closed", func() bool {
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
		if err == nil {
			_ = conn.Close()
		}
		return err != nil
	})
}

// NewUnstartedServer is httptest.NewUnstartedServer on a FreeAddress, for a test that uses the address after Close.
func NewUnstartedServer(t testing.TB, handler http.Handler) *httptest.Server {
	t.Helper()
	server := httptest.NewUnstartedServer(handler)
	_ = server.Listener.Close()
	server.Listener = Listen(t)
	return server
}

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
