//go:build integration

package world_test

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// neglectMax is the time for which a log group may be vacant, not run by its owner or at a leaving
// node, beside a node that could open it: the death of a silent node, member.Overdue twice, and retries.
const neglectMax = 15 * time.Second

func TestNoLogGroupWaitsForANodeThatCannotOpenIt(t *testing.T) {
	for name, rates := range map[string]fault.Rates{
		"vacant":           {fault.Barred: 0.15, fault.Crash: 0.002},
		"failed at owner":  {fault.Barred: 0.15, fault.Sync: 0.05},
		"at leaving nodes": {fault.Barred: 0.15, fault.Leave: 0.002},
	} {
		t.Run(name, func(t *testing.T) {
			worlds := ordealOf(slowly((*ledger).errand), 10, rates)
			var longest time.Duration
			ordeal(func(seed uint64, blind bool) world.Result {
				r := worlds(seed, blind)
				if longest = max(longest, r.Neglect); r.Neglect > neglectMax {
					t.Errorf("seed %d: a log group waited %v beside a healthy node, want at most %v", seed, r.Neglect, neglectMax)
				}
				return r
			}).pass(t)
			if longest < 2*time.Second {
				t.Errorf("no log group waited for longer than %v: the worlds lack the fault", longest)
			}
		})
	}
}
