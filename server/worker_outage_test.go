//go:build integration

package server

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// An attempt runs at the first end, and its call of an entity must count once.
func TestWorkerAndServerEndAndReturnInEveryOrder(t *testing.T) {
	fulltest.Slow(t, "waits for leases")
	t.Parallel()
	for _, o := range livetest.Outages("server", "worker") {
		t.Log(o)
		p, config := newPress(t), Config{DataDir: t.TempDir(), Partitions: 2, WorkerLease: 3 * time.Second}
		s := p.serve(config)
		work := WorkConfig{Server: s.Addr(), ShutdownTimeout: time.Millisecond}
		stop, want := p.work("w1", work), "w1 1, .*"
		p.submit(s, "slow")
		p.await("begin slow", 1)
		for _, name := range o.Ends {
			if name == "server" {
				s.ended <- s.end()
			} else if err := stop(); err != nil {
				t.Fatal(err)
			}
		}
		for _, name := range o.Returns {
			if name == "server" {
				s = p.serve(config, func(s *Server) { s.config.Listen = work.Server })
			} else {
				p.work("w2", work)
				want = "w2 1, .*"
			}
		}
		close(p.release)
		p.expect(s, "slow", want)
	}
}
