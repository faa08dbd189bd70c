package session_test

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/readiness"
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
