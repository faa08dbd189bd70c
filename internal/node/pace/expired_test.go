package pace_test

import (
	"testing"
	"time"
)

// A caller in the server's own process does not leave at its deadline, but waits for the partition's refusal.
func TestExpiredCallsTakeNoRoomFromOthers(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.SetPaced([]string{"order"})
		for key := range 100 {
			n.send(update(key), time.Second, true)
		}
		if got := n.send(update("patient"), 2*time.Second, false)(); got != "served" {
			t.Errorf("the call behind the expired ones is %s, want it served", got)
		}
	})
}
