package engine

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// An outage of another application leaves a remote outbox for each request, and those would fill the cache.
func TestOnlyARemoteOutboxLeavesMemoryAtOnceWhileItWaitsForAPermit(t *testing.T) {
	for name, remote := range map[string]*msg.Remote{"ferry": {Name: "bank"}, "entity": nil} {
		t.Run(name, func(t *testing.T) {
			r := newQueueRig(t, false).withRoom()
			r.config.Kinds[0].Remote = remote
			r.restart(nil)
			r.mustCall("holder", "mail")
			r.mustCall("waiter", "mail")
			if got := len(r.toyQueue().Tickets); got != 2 {
				t.Fatalf("got %d tickets, want 2", got)
			}

			r.saveAll()
			hasLeft := r.partitions[r.place(ref("waiter"))].instances.byRef[ref("waiter")] == nil
			if isRemoteOutbox := remote != nil; hasLeft != isRemoteOutbox {
				t.Errorf("has left memory: got %v, want %v", hasLeft, isRemoteOutbox)
			}
		})
	}
}
