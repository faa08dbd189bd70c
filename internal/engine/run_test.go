package engine

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// TestRunIsRemovedOnce checks the invariants of runTable.
func TestRunIsRemovedOnce(t *testing.T) {
	var runs runTable
	for range backlogMax {
		runs.add(&run{target: &instance{live: &live{}}, backlog: true})
	}
	i := &instance{live: &live{}}
	entry := &run{target: i}
	runs.add(entry)
	if !runs.isFull() || i.live.running != entry {
		t.Errorf("got full %v with %d runs of the backlog, running %v", runs.isFull(), runs.backlog, i.live.running)
	}
	if got := runs.remove(entry.id); got != entry || i.live.running != nil || !runs.isFull() {
		t.Errorf("got run %v, want the one that was added, and its instance free", got)
	}
	if got := runs.remove(entry.id); got != nil {
		t.Errorf("got run %v a second time", got)
	}
	for id := range runs.all() {
		runs.remove(id)
		break
	}
	if runs.isFull() {
		t.Error("the backlog is full after a run has ended")
	}
}

// TestGroupIsUsedAgainOnceItIsFree checks that a group keeps nothing of its last turn. Under
// the tag invariants, no group is used again, and a late use finds no partition.
func TestGroupIsUsedAgainOnceItIsFree(t *testing.T) {
	var p Partition
	begin := []msg.Delivery{{Kind: msg.DeliveryStart}}
	g := p.newGroup(&instance{}, &msg.Workflow{Begin: begin})
	g.inputs = append(g.inputs, &input{})
	g.deliveries = append(g.deliveries, msg.Delivery{Kind: msg.DeliverySignal})
	g.free()
	if g.p != nil || g.i != nil || g.deliveries != nil || g.input[0] != nil {
		t.Errorf("got %+v, want an empty group", g)
	}
	next := p.newGroup(&instance{}, &msg.Workflow{})
	if len(next.inputs) > 0 || len(next.deliveries) > 0 {
		t.Errorf("got %+v, want no inputs", next)
	}
	if (next == g) == invariant.Enabled {
		t.Errorf("got the same group: %v, want %v", next == g, !invariant.Enabled)
	}
}
