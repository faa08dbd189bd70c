//go:build integration

package world_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/datacenter"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// Goal: a cluster works while one node is half dead, and moves its log groups only once. Method: calls that pass through
// many log groups, at random nodes, during a fault that the test chooses.

// halfDeath is a fault of one machine, with the longest pause that it may cause.
type halfDeath struct {
	name     string
	begin    func(w *world.World, machine int, length time.Duration)
	pauseMax time.Duration
}

func splitOf(name string, shape datacenter.Shape) halfDeath {
	return halfDeath{name, func(w *world.World, machine int, length time.Duration) { w.Split(machine, shape, length) }, 15 * time.Second}
}

var halfDeaths = []halfDeath{
	splitOf("full", datacenter.Full), splitOf("inbound", datacenter.Inbound), splitOf("outbound", datacenter.Outbound),
	splitOf("partial", datacenter.Partial), {"database", (*world.World).Isolate, 10 * time.Second},
}

// eachHalfDeath runs a client for each fault in clusters of 2 to 5 nodes.
func eachHalfDeath(t *testing.T, client func(w *world.World, c *world.Client, h halfDeath, machine int)) {
	for _, h := range halfDeaths {
		t.Run(h.name, func(t *testing.T) {
			ordeal(func(seed uint64, _ bool) world.Result {
				config := world.Config{Seed: seed, Nodes: 2 + int(seed%4), Partitions: 8}
				return quietCluster(config, func(w *world.World, c *world.Client) { client(w, c, h, c.Random.IntN(config.Nodes)) }).Run()
			}).passAtLeast(t, 4)
		})
	}
}

// crossCluster demands that a call through many log groups ends in time.
func crossCluster(w *world.World, c *world.Client, limit time.Duration) {
	e, began := errand{Token: fmt.Sprint("t", w.Clock())}, w.Clock()
	for n := range 20 {
		e.To = append(e.To, fmt.Sprint("k", n))
	}
	if _, err := pass.Call(holdfast.NewClient(c.Conn()).With(c.Within(limit)), "k", e); err != nil {
		w.Fail("no progress during the fault for %v: %v", w.Clock()-began, err)
	}
}

func TestClusterWorksWhileANodeIsHalfDead(t *testing.T) {
	eachHalfDeath(t, func(w *world.World, c *world.Client, h halfDeath, machine int) {
		end := w.Clock() + time.Minute
		h.begin(w, machine, time.Minute)
		crossCluster(w, c, h.pauseMax)
		c.Sleep(h.pauseMax)
		epochs := w.Epochs()
		for w.Clock() < end {
			crossCluster(w, c, h.pauseMax)
			c.Sleep(5 * time.Second)
		}
		if got := w.Epochs(); got != epochs {
			w.Fail("got %d further moves during the fault, want none", got-epochs)
		}
	})
}

func TestFlappingLinkMovesLogGroupsOnce(t *testing.T) {
	eachHalfDeath(t, func(w *world.World, c *world.Client, h halfDeath, machine int) {
		flap := func() {
			h.begin(w, machine, 10*time.Second)
			c.Sleep(20 * time.Second)
		}
		flap()
		epochs := w.Epochs()
		for range 5 {
			flap()
		}
		if got := w.Epochs(); got != epochs {
			w.Fail("got %d further moves, want none", got-epochs)
		}
	})
}

// unfitIn runs some worlds, and returns how often a node was unfit.
func unfitIn(t *testing.T, worlds ordeal) (count int) {
	ordeal(func(seed uint64, blind bool) world.Result {
		r := worlds(seed, blind)
		count += r.Unfit
		return r
	}).passAtLeast(t, 4)
	return count
}

func TestSplitsAmongOtherFaultsLoseNothingAndShowNoStaleRead(t *testing.T) {
	rates := fault.Rates{fault.Split: 0.003, fault.LateCommit: 0.01, fault.LostCommit: 0.02, fault.LateBeat: 0.003, fault.Leave: 0.0005, fault.Move: 0.003}
	wantSome(t, "unfit nodes", unfitIn(t, ordealOf(slowly((*ledger).act), 10, rates)))
	wantSome(t, "unfit nodes", unfitIn(t, ordealOf(slowly((*ledger).glance), 40, rates)))
}

func TestSlowNodesStayFit(t *testing.T) {
	rates := fault.Rates{fault.LinkDelay: 0.05, fault.LateCommit: 0.02, fault.Executor: 0.02, fault.Pause: 0.0005, fault.Drift: 0.01}
	if got := unfitIn(t, ordealOf(slowly((*ledger).errand), 10, rates)); got != 0 {
		t.Errorf("nodes were unfit %d times, want never", got)
	}
}
