package views

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/viewrows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

func newTable(code ...view.Index) *Table {
	table := New(Config{Partitions: 1, Indexes: code, Kinds: []msg.Kind{{Name: "thing"}}})
	table.UseRows(viewrows.New("v", "c"))
	return &table
}

func apply(t *testing.T, table *Table, settings []msg.Header) {
	t.Helper()
	for _, s := range settings {
		if err := table.Apply(s, true); err != nil {
			t.Fatal(err)
		}
	}
}

func lacksNone(string) bool { return false }

func TestViewIsRefusedUntilItsBuildEnds(t *testing.T) {
	table := newTable(view.Index{View: "v", Kind: "thing", Version: "1"})
	apply(t, table, table.NeededBuilds("", lacksNone))
	if _, err := table.CheckQuery(&view.Query{View: "v"}); err == nil || err.Code != msg.CodeUnavailable {
		t.Errorf("during the build: got %v, want %s", err, msg.CodeUnavailable)
	}
	b := table.NextBuild()
	b.Running = false
	apply(t, table, table.Progress(b))
	if _, err := table.CheckQuery(&view.Query{View: "v"}); err != nil || table.NeededBuilds("", lacksNone) != nil {
		t.Errorf("after the build: got %v and %v, want no error and no build", err, table.NeededBuilds("", lacksNone))
	}
}

func TestDeclarationCountsOnceAppliedUnlessCodeHidesIt(t *testing.T) {
	declared := view.Index{View: "v", Kind: "thing", Version: "declared", Declaration: []byte("{}")}
	plain, coded := newTable(), newTable(view.Index{View: "v", Kind: "thing", Version: "code"})
	settings, _, err := plain.ChangeView(&view.Control{Action: view.ActionDeclare, Index: &declared})
	if err != nil || plain.OfKind("thing") != nil {
		t.Fatalf("before Apply: got %v and %v, want no error and no index", err, plain.OfKind("thing"))
	}
	for table, want := range map[*Table]string{plain: "declared", coded: "code"} {
		apply(t, table, settings)
		if got := table.Status().Indexes; len(got) != 1 || got[0].Version != want {
			t.Errorf("got %+v, want one index of version %s", got, want)
		}
	}
}

// All partitions of a node may be on one loop, where requests would wait behind their slices.
func TestPartitionsTakeTurnsInBuild(t *testing.T) {
	const partitions, round = 64, 64 * SlicePause
	for isBusy, least := range map[bool]time.Duration{false: 0, true: busyRounds * round} {
		slots := map[time.Duration]bool{}
		for id := range msg.Partition(partitions) {
			table := New(Config{Partition: id, Partitions: partitions})
			now := msg.Time(time.Hour) + 777*msg.Time(id)
			pause := table.untilSlot(now, isBusy)
			if slots[(time.Duration(now)+pause)%round/SlicePause] = true; pause <= least || pause > least+round {
				t.Errorf("partition %d pauses for %v, want up to a round more than %v", id, pause, least)
			}
		}
		if len(slots) != partitions {
			t.Errorf("got %d different slots, want %d", len(slots), partitions)
		}
	}
}
