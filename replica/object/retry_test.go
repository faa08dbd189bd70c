//go:build linux || darwin || windows

package object

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func TestEachLeaderGetsAPendingCommandOnce(t *testing.T) {
	t.Parallel()
	nodes := startCounters(t, networks(t, 3))
	leader := leaderOf(t, nodes)
	follower := nodes[(leader+1)%len(nodes)]
	wantResult(t, follower.Do, 0, 0)

	// This command has no client, so it stays pending, and the sum counts its copies.
	firstTerm := inspect(t, follower, func(d *desk[int, int, int]) uint64 {
		o := d.object
		o.retryPause = time.Hour
		o.timer.Set(o.retryPause)
		o.pending["probe"] = &pending{entry: o.encode(Request[int]{Command: 1})}
		return o.Status().Term
	})
	livetest.Eventually(t, "a copy for a new leader", func() bool {
		_ = nodes[leaderOf(t, nodes)].HandOver(t.Context()) // the next round repeats one that has failed
		copies, err := follower.Read(t.Context(), 0)
		return err == nil && copies > 0
	})

	// A command of the follower comes after all its copies.
	inspect(t, follower, func(d *desk[int, int, int]) bool {
		delete(d.object.pending, "probe")
		d.object.retryPause = quick.Heartbeat
		d.object.timer.Set(0)
		return true
	})
	copies, err := follower.Do(t.Context(), 0)
	noError(t, err)
	status, err := follower.Status(t.Context())
	noError(t, err)
	if terms := int(status.Term - firstTerm); copies > terms {
		t.Fatalf("got %d copies in %d terms, want at most one in each", copies, terms)
	}
}
