//go:build integration

package kar_test

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	simulated "github.com/holdfast-io/holdfast/internal/testkit/world"
)

func TestEarlyAnswerToASubscriptionIsFound(t *testing.T) {
	fulltest.Slow(t, "searches worlds")
	for seed := range uint64(1000) { // about one world in 150 finds it
		if found := simulateBridge(seed, true).Violation; found != "" {
			t.Logf("seed %d: %.200s", seed, found)
			return
		}
	}
	t.Error("no world has found the bug")
}

func TestBacklogOfABrokerDoesNotMoveToAnActor(t *testing.T) {
	fulltest.Slow(t, "simulates 1,600 invocations")
	b := &bridged{slow: time.Millisecond}
	r := b.run(simulated.Config{Memory: true}, func(c *simulated.Client) {
		b.subscribe(c, "a")
		b.produce(1600)
	})
	if r.Violation != "" || b.waitingMost < 1000 || b.waitingMost > 1256 {
		t.Errorf("got %d waiting invocations and the violation %q, want 1000 to 1256 and none", b.waitingMost, r.Violation)
	}
}
