//go:build integration

package server

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestHashesOfSinksWaitForTheLastUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var gate hashGate
		if gate.isClosed() {
			t.Error("got a closed gate on a single server")
		}
		oldest := msg.ReaderFacts - 1
		gate.use(func(_ context.Context, reader int) error {
			if reader > oldest {
				return host.ErrOlderNode
			}
			return nil
		})
		for n, want := range []bool{true, true, true, false} {
			if n == 2 {
				oldest++
			}
			if got := gate.isClosed(); got != want {
				t.Errorf("question %d: got closed %t, want %t", n, got, want)
			}
			time.Sleep(2 * olderLasts)
			synctest.Wait()
		}
	})
}
