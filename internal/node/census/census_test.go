package census_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/census"
	"github.com/holdfast-io/holdfast/internal/program"
)

// The tests of package server check a census of the data of an app.

// partitionOf returns a partition with a number of entities of a kind.
func partitionOf(t testing.TB, kind string, entities int) *engine.Partition {
	t.Helper()
	p := engine.New(engine.Config{Partitions: 1, Kinds: []msg.Kind{{Name: kind}}})
	for n := range entities {
		r := &msg.Record{Kind: msg.RecordStep, Index: msg.Index(n + 1), Time: 1, Instance: msg.Ref{Kind: kind, Key: fmt.Sprint(n)},
			Changes: []msg.Change{{Kind: msg.ChangeRoot, Value: []byte(`{"N":1}`)}}}
		if err := p.Apply(r); err != nil {
			t.Fatal(err)
		}
	}
	return p
}

func TestCensusDecodesOnlySomeStatesOfAKind(t *testing.T) {
	looks := 0
	c := census.New(program.Description{Kinds: []msg.Kind{{Name: "account"}},
		Unknown: func(_ msg.Ref, _ *msg.Snapshot, yield func(program.Unknown, string)) {
			looks++
			yield(program.UnknownField, "Paid")
		}})
	c.Partition(partitionOf(t, "account", 3000))
	found := c.Findings()
	if looks != 1000 || len(found) != 1 || found[0].Count != 1000 || found[0].Stops() || !strings.Contains(found[0].String(), `holdfast.Drops("Paid")`) {
		t.Errorf("%d states were decoded, found %v", looks, found)
	}
}

func TestMergedCensusesEqualOneOfAllPartitions(t *testing.T) {
	whole, merged := census.New(program.Description{}), census.New(program.Description{})
	for _, p := range []*engine.Partition{partitionOf(t, "account", 1), partitionOf(t, "cart", 1), partitionOf(t, "account", 5)} {
		part := census.New(program.Description{})
		part.Partition(p)
		whole.Partition(p)
		merged.Merge(part)
	}
	if got, want := merged.Findings(), whole.Findings(); len(want) != 2 || !reflect.DeepEqual(got, want) || merged.Uses() != 7 {
		t.Errorf("got %v with %d uses, want %v with 7", got, merged.Uses(), want)
	}
}

// BenchmarkCensus measures the part of a start that grows with the number of entities.
func BenchmarkCensus(b *testing.B) {
	const entities = 100_000
	p := partitionOf(b, "account", entities)
	for b.Loop() {
		census.New(program.Description{Kinds: []msg.Kind{{Name: "account"}}}).Partition(p)
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*entities), "ns/entity")
}

func TestCureForTheCopiesOfRemoteChildrenWarnsOfTheirTermination(t *testing.T) {
	for name, warns := range map[string]bool{"remote.shipping.shipment": true, "shipment": false} {
		if cure := census.Cure(program.UnknownWorkflow, name); strings.Contains(cure, "the run in that application continues") != warns {
			t.Errorf("%s: got %q, want a warning: %t", name, cure, warns)
		}
	}
}
