package lifeline

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

const period = 10 * time.Millisecond

// rig has a connection that its server neither reads nor answers. Later ones are answered unless all processes are busy.
type rig struct {
	*testing.T
	listener  net.Listener
	near, far net.Conn
	ended     chan error // of the first read

	allBusy         atomic.Bool
	tested, retired atomic.Int32
}

func newRig(t *testing.T) *rig {
	r := &rig{T: t, listener: livetest.Listen(t), ended: make(chan error, 1)}
	var err error
	if r.near, err = net.Dial("tcp", r.listener.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if r.far, err = r.listener.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.far.Close() })
	go r.serve()
	return r
}

func (r *rig) serve() {
	for {
		conn, err := r.listener.Accept()
		if err != nil {
			return
		}
		r.tested.Add(1)
		go func() {
			defer conn.Close()
			if !r.allBusy.Load() {
				io.WriteString(conn, "settings")
			}
			io.Copy(io.Discard, conn)
		}()
	}
}

func (r *rig) watch(c Config) {
	c.Period = period
	c.Address = r.listener.Addr().String()
	c.Retire = func() { r.retired.Add(1) }
	conn := Watch(r.Context(), r.near, c)
	go func() {
		_, err := conn.Read(make([]byte, 1))
		r.ended <- err
	}()
}

func (r *rig) staysOpenUntil(what string, done func() bool) {
	r.Helper()
	livetest.Eventually(r, what, func() bool { return done() || len(r.ended) > 0 })
	if len(r.ended) > 0 {
		r.Fatalf("the connection has ended: %v", <-r.ended)
	}
}

func (r *rig) wantSilentEnd() {
	r.Helper()
	livetest.Eventually(r, "the connection ends", func() bool { return len(r.ended) > 0 })
	if err := <-r.ended; !errors.Is(err, ErrSilent) {
		r.Errorf("got %v, want %v", err, ErrSilent)
	}
}

func TestSilentConnectionIsClosedOnlyWhenAnotherIsAnswered(t *testing.T) {
	r := newRig(t)
	r.allBusy.Store(true)
	r.watch(Config{RequestTimeout: period})
	r.staysOpenUntil("three tests", func() bool { return r.tested.Load() >= 3 })
	if r.retired.Load() > 0 {
		t.Error("the connection was retired although no other one works")
	}
	r.allBusy.Store(false)
	r.wantSilentEnd()
}

func TestSuspectConnectionStaysOpenWhileARequestMayRun(t *testing.T) {
	for _, timeout := range []time.Duration{0, time.Hour} {
		r := newRig(t)
		r.watch(Config{RequestTimeout: timeout})
		r.staysOpenUntil("another process has answered five times", func() bool { return r.retired.Load() >= 5 })
	}
}

func TestConnectionEndsWithTheContextOfItsWatch(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	conn := Watch(ctx, newRig(t).near, Config{Period: time.Hour})
	cancel()
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
		t.Errorf("got %v, want %v", err, net.ErrClosed)
	}
}

func TestUnusedConnectionIsNotTested(t *testing.T) {
	r := newRig(t)
	var asked atomic.Int32
	r.watch(Config{Ping: func(context.Context) bool { return asked.Add(1) < 0 }})
	r.staysOpenUntil("five periods", func() bool { return asked.Load() > 5 })
	if got := r.tested.Load(); got > 0 {
		t.Errorf("got %d tests, want none", got)
	}
}
