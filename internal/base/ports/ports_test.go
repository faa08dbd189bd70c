package ports

import (
	"errors"
	"net"
	"os/exec"
	"sync/atomic"
	"syscall"
	"testing"
)

func listen(t *testing.T) (Port, net.Listener) {
	t.Helper()
	p, err := Reserve()
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", p.Address())
	if err != nil {
		t.Fatal(err)
	}
	return p, listener
}

func TestReservationOrListenerAloneKeepsAPort(t *testing.T) {
	reserved, closed := listen(t)
	defer reserved.Release()
	closed.Close()
	released, open := listen(t)
	defer open.Close()
	released.Release()
	for name, p := range map[string]Port{"reservation": reserved, "listener": released} {
		if _, err := reserve(p.Number()); !errors.Is(err, syscall.EADDRINUSE) {
			t.Errorf("beside a %s: got %v, want an address in use", name, err)
		}
	}
}

func TestPortIsLowAndFreeWhileChildrenStart(t *testing.T) {
	var done atomic.Bool
	var failed error
	go func() {
		defer done.Store(true)
		for range 50 {
			failed = errors.Join(failed, exec.Command("true").Run())
		}
	}()
	for last := false; !last; last = done.Load() {
		p, listener := listen(t)
		listener.Close()
		p.Release()
		if p.Number() < 15000 || p.Number() >= 32768 {
			t.Fatalf("got port %d, want one between ours and those of the kernel", p.Number())
		}
	}
	if failed != nil {
		t.Error(failed)
	}
}
