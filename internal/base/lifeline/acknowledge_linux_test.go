package lifeline

import (
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

// dropPackets makes one socket behave like a machine that is gone.
func dropPackets(t *testing.T, socket net.Conn) {
	raw, err := socket.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	keepNothing := &unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	raw.Control(func(descriptor uintptr) {
		err = unix.SetsockoptSockFprog(int(descriptor), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, keepNothing)
	})
	if err != nil {
		t.Skipf("the kernel refuses a socket filter: %v", err)
	}
}

func TestConnectionToALostMachineIsClosed(t *testing.T) {
	r := newRig(t)
	dropPackets(t, r.far)
	r.near.Write([]byte("ping"))
	r.watch(Config{})
	r.wantSilentEnd()
}

func TestBusyProcessWithFullBuffersKeepsItsConnection(t *testing.T) {
	r := newRig(t)
	go func() {
		for err := error(nil); err == nil; {
			_, err = r.near.Write(make([]byte, 1<<20))
		}
	}()
	r.watch(Config{})
	r.staysOpenUntil("several timeouts of TCP", func() bool { return r.retired.Load() > 100 })
}
