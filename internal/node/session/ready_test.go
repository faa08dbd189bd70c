package session_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/readiness"
	"github.com/holdfast-io/holdfast/internal/node/session"
)

func TestClientIsReadyOnlyWhileItsServerIs(t *testing.T) {
	h := newHost(t)
	c := h.client(&handler{})
	awaitReason := func(want string) {
		t.Helper()
		for began := time.Now(); !strings.HasPrefix(fmt.Sprint(c.Ready()), want); time.Sleep(time.Millisecond) {
			if time.Since(began) > patience {
				t.Fatalf("got %v, want %s", c.Ready(), want)
			}
		}
	}
	awaitReason("<nil>")
	var healed atomic.Bool
	for shared := false; !shared; time.Sleep(time.Millisecond) {
		h.mu.Lock()
		if shared = len(h.conns) > 0; shared {
			h.conns[0].ShareReadiness(func() error {
				if healed.Load() {
					return nil
				}
				return readiness.WithCause("no database", errors.New("user=secret"))
			})
		}
		h.mu.Unlock()
	}
	awaitReason("the server at " + h.address() + " is not ready: no database: the server's log has the cause")
	healed.Store(true)
	awaitReason("<nil>")
	h.web.Listener.Close()
	h.cut()
	awaitReason("no connection to the server at " + h.address() + ": dial")
}

// TestHeartbeatKeepsTheReason lets the check of the server hang, so that only the heartbeat sends pings.
func TestHeartbeatKeepsTheReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		server := session.NewConn(near, session.BytesMax, session.LeaseDefault)
		defer server.Fail(net.ErrClosed)
		checks := 0
		server.ShareReadiness(func() error {
			if checks++; checks > 1 {
				<-server.Done()
			}
			return errors.New("no database")
		})
		for n := range 3 {
			var head [5]byte
			if _, err := io.ReadFull(far, head[:]); err != nil {
				t.Fatal(err)
			}
			body := make([]byte, binary.BigEndian.Uint32(head[:])-1)
			if _, err := io.ReadFull(far, body); err != nil || !strings.Contains(string(body), "no database") {
				t.Fatalf("ping %d: got %q and %v, want the reason", n, body, err)
			}
		}
	})
}
