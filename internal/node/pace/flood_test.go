package pace_test

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestRushOfReadsIsShedAndEnds(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.queue = n.queue.Of(&msg.Turn{Mode: msg.ModeRead, Waiter: make(caller)})
		n.handler = "get"
		n.stream(2*capacity, 5, true)
		if got := n.stream(2*capacity, 5, true); got["served"] < 5*capacity*9/10 || got["refused"] < 9*got["late"] {
			t.Errorf("got %v, want 90%% of the capacity, and refusals for the others", got)
		}
		if got := n.send(update("other"), 100*time.Millisecond, true)(); got != "served" {
			t.Errorf("an update is %s, want it to pass the held reads", got)
		}
		n.stream(capacity/2, 3, true)
		if got := n.stream(capacity/2, 2, true); len(got) != 1 || !n.IsOpen() {
			t.Errorf("got %v and %+v after the rush, want an open gate", got, n.Stats())
		}
	})
}

func TestFloodIsShedAlthoughItsCallersHaveWaitedElsewhere(t *testing.T) {
	for callers, want := range map[int]string{10: "served", 300: "refused"} {
		withNode(t, func(t *testing.T, n *node) {
			n.SetPaced([]string{"order"})
			for key := range callers {
				r := update(key)
				r.Deadline = msg.TimeOf(time.Now().Add(2 * time.Second))
				wait := n.send(r, 10500*time.Microsecond, false) // all leave between two looks
				n.callers.Go(func() { wait() })
			}
			if got := n.send(update("next"), 2*time.Second, true)(); got != want {
				t.Errorf("after %d callers have left, a call is %s, want it %s", callers, got, want)
			}
			time.Sleep(3 * time.Second)
			if !n.IsOpen() {
				t.Errorf("got %+v after the flood, want an open gate", n.Stats())
			}
		})
	}
}
