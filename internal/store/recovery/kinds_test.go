package recovery

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestAllPartitionsPlaceARetiredKindByItsAffinity(t *testing.T) {
	const partitions = 64
	var group []partition.Recovered
	for n, p := range engine.NewAll(engine.Config{Partitions: partitions}, []msg.Partition{0, 1}) {
		group = append(group, partition.Recovered{ID: msg.Partition(n), Engine: p})
	}
	rules, _ := group[0].Engine.CheckKinds([]msg.Kind{{Name: "desk", Affinity: "site"}})
	group[0].Engine.AddKinds(1, rules, new(engine.Output))
	if _, err := CheckKinds(group, nil); err != nil {
		t.Fatal(err)
	}
	desk := msg.Ref{Kind: "desk", Key: "paris"}
	want := msg.PartitionOf(desk, "site", partitions)
	if got := group[1].Engine.Tables().Locks.Place(desk, ""); got != want || want == msg.PartitionOf(desk, "", partitions) {
		t.Errorf("got partition %d, want %d, which only the affinity gives", got, want)
	}
}
