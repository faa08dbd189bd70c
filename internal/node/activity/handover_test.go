package activity

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestBurstGivesWayOftenOnlyWhileThatIsCheap(t *testing.T) {
	for name, c := range map[string]struct {
		handover, round time.Duration
		want            int
	}{
		"attempts that wait":             {50 * time.Microsecond, time.Millisecond, 30},
		"the same beside computing code": {50 * time.Microsecond, 60 * time.Millisecond, 1},
		"each handover waits for others": {60 * time.Millisecond, 60 * time.Millisecond, 100},
	} {
		synctest.Test(t, func(t *testing.T) {
			var h handovers
			got := 0
			for range 300 {
				h.wokeAt = time.Now()
				time.Sleep(c.handover)
				h.end(func() {
					got++
					time.Sleep(c.round)
				})
			}
			if got != c.want {
				t.Errorf("%s: it has given way %d times, want %d", name, got, c.want)
			}
		})
	}
}
