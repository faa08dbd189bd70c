package outbox

import (
	"testing"
	"time"
)

func TestOnlyCostlyPollsInARowLengthenThePause(t *testing.T) {
	var p pace
	for n, ms := range []struct{ cost, want time.Duration }{
		{2, 5}, {2, 10}, {900, 20}, {2, 40}, {2, 80}, {16, 100}, {16, 320}, {900, 320}, {900, 10_000}, {2, 100},
	} {
		if got := p.after(ms.cost * time.Millisecond); got != ms.want*time.Millisecond {
			t.Errorf("poll %d: got a pause of %v, want %v", n, got, ms.want*time.Millisecond)
		}
	}
}
