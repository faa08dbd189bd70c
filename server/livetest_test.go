package server

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: livetest.Serve keeps its contract with a real server, which its own package cannot import.

// failingTest records the reason for which a helper ends a test.
type failingTest struct {
	testing.TB
	reason string
}

func (f *failingTest) Fatalf(format string, arguments ...any) {
	f.reason = fmt.Sprintf(format, arguments...)
	runtime.Goexit()
}

func newTallyServerAt(t *testing.T, address string) *Server {
	t.Helper()
	s, err := New(Config{App: tallyApp(), DataDir: t.TempDir(), Partitions: 1, Listen: address, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestLivetestReportsAPortInUse(t *testing.T) {
	address := livetest.Listen(t).Addr().String()
	s := newTallyServerAt(t, address)
	test := &failingTest{TB: t}
	var serving sync.WaitGroup
	serving.Go(func() { livetest.Serve(test, s) })
	serving.Wait()
	if !strings.Contains(test.reason, ErrAddressInUse.Error()) {
		t.Errorf("got the failure %q, want %v", test.reason, ErrAddressInUse)
	}
	running := livetest.Start(newTallyServerAt(t, address))
	for _, err := range []error{running.AwaitReady(), running.Stop(), running.Stop()} {
		if !errors.Is(err, ErrAddressInUse) {
			t.Errorf("got %v, want %v each time", err, ErrAddressInUse)
		}
	}
}

func TestLivetestStopsAServerAfterLaterCleanups(t *testing.T) {
	address := livetest.FreeAddress(t)
	s := newTallyServerAt(t, address)
	outer := t.Context()
	t.Run("serve", func(t *testing.T) {
		livetest.Serve(t, s)
		t.Cleanup(func() {
			if got, err := add.Call(s.Client().With(outer), "a", 1); got != 1 {
				t.Errorf("got %d and %v in a cleanup, want 1", got, err)
			}
		})
	})
	if conn, err := net.Dial("tcp", address); err == nil {
		conn.Close()
		t.Error("the server still listens after its test")
	}
}
