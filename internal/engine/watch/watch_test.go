package watch

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestRevisionsAreTheLastOnesWithinTheirLimits(t *testing.T) {
	target := msg.Ref{Kind: "a", Key: "b"}
	for size, want := range map[int]int{1: revisionsMax, 4 << 10: 17, 1 << 20: revisionsMax} {
		var table Revisions
		root := msg.Payload{Body: make([]byte, size)}
		for index := range msg.Index(1000) {
			table.Add(&msg.Record{Instance: target, Index: index + 1}, root, root)
		}
		got := table.Of(target, 1000)
		if len(got) != want || got[0].Version != 1000 || got[0].Partial != (size == 1<<20) {
			t.Errorf("roots of %d bytes: got %d revisions from %d, want %d from 1000", size, len(got), got[0].Version, want)
		}
	}
}

func TestRevisionsFitTheMemoryOfTheirPartition(t *testing.T) {
	target := msg.Ref{Kind: "a", Key: "b"}
	root := msg.Payload{Body: make([]byte, 4<<10)}
	for stateBytes, want := range map[int]int{0: 3, 1 << 20: 9, 1 << 30: 17} {
		var table Revisions
		for index := range msg.Index(100) {
			table.Add(&msg.Record{Instance: target, Index: index}, root, root)
		}
		table.Fit(stateBytes)
		table.Add(&msg.Record{Instance: target, Index: 100}, root, root)
		if got := table.Of(target, 100); len(got) != want || got[0].Version != 100 {
			t.Errorf("%d bytes for state: got %d revisions, want the last %d", stateBytes, len(got), want)
		}
	}
}

type waiter struct{ msg.Waiter }

func TestWatchersLeaveNothingBehind(t *testing.T) {
	var table Watchers
	target, stays, leaves := msg.Ref{Kind: "a", Key: "b"}, new(waiter), new(waiter)
	_, _ = table.Add(target, 7, Watcher{stays, true}), table.Add(target, 7, Watcher{leaves, false})
	table.Remove(leaves)
	if got := table.Take(target, 7); got != nil {
		t.Errorf("got %v for the same version", got)
	}
	if got := table.Take(target, 0); len(got) != 1 || got[0] != (Watcher{stays, true}) || len(table.targets)+len(table.byTarget) > 0 {
		t.Errorf("got %v, and %+v remains", got, table)
	}
}
