//go:build integration

package world_test

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/datacenter"
)

// Goal: a node that reports `busy` keeps its log groups through its silences, but not through a fault. Method: pauses stand for
// the waits behind its own goroutines. A call through many log groups must end in time.
func TestBusyNodeKeepsItsLogGroupsUnlessItHasAFault(t *testing.T) {
	const s = time.Second
	for name, test := range map[string]struct {
		disturb func(w *world.World, c *world.Client, machine int)
		within  time.Duration
		keeps   bool
	}{
		"one silence": {func(w *world.World, _ *world.Client, machine int) { w.Pause(machine, 25*s) }, 30 * s, true},
		"many silences": {func(w *world.World, c *world.Client, machine int) {
			for range 30 {
				w.Pause(machine, 4*s)
				c.Sleep(4*s + 10*time.Millisecond)
			}
		}, 5 * s, true},
		"too long a silence": {func(w *world.World, _ *world.Client, machine int) { w.Pause(machine, 35*s) }, 40 * s, false},
		"withdrawn": {func(w *world.World, c *world.Client, machine int) {
			w.SetBusy(machine, false)
			c.Sleep(s)
			w.Pause(machine, 8*s)
		}, 15 * s, false},
		"killed":  {func(w *world.World, _ *world.Client, machine int) { w.Kill(machine) }, 5 * s, false},
		"cut off": {func(w *world.World, _ *world.Client, machine int) { w.Split(machine, datacenter.Full, 20*s) }, 15 * s, false},
	} {
		t.Run(name, func(t *testing.T) {
			ordeal(func(seed uint64, _ bool) world.Result {
				config := world.Config{Seed: seed, Nodes: 2 + int(seed%3), Partitions: 8, Groups: 8, Bound: 5 * time.Minute}
				return quietCluster(config, func(w *world.World, c *world.Client) {
					machine := c.Random.IntN(config.Nodes)
					epochs := w.Epochs()
					w.SetBusy(machine, true)
					c.Sleep(s)
					test.disturb(w, c, machine)
					crossCluster(w, c, test.within)
					c.Sleep(10 * s)
					if moves := w.Epochs() - epochs; (moves == 0) != test.keeps {
						w.Fail("log groups have moved %d times", moves)
					}
					w.SetBusy(machine, false)
				}).Run()
			}).pass(t)
		})
	}
}
