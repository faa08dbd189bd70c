package laws

import (
	"cmp"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/holdfast-io/holdfast/internal/engine/ordered"
)

type number int

func (n number) Compare(other number) int { return cmp.Compare(n, other) }

// TestTableBehavesLikeASortedMap compares a table with a map over random
// operations, on both sides of the size at which it becomes a tree.
func TestTableBehavesLikeASortedMap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var table ordered.Table[number, int]
		twin := map[number]int{}
		for step := range rapid.IntRange(0, 300).Draw(t, "steps") {
			key := number(rapid.IntRange(0, 150).Draw(t, "key"))
			if rapid.IntRange(0, 3).Draw(t, "remove") == 0 {
				if got := table.Remove(key); got != twin[key] {
					t.Fatalf("Remove(%d) = %d, want %d", key, got, twin[key])
				}
				delete(twin, key)
			} else {
				table.Put(key, step+1)
				twin[key] = step + 1
			}
			if got := table.Get(key); got != twin[key] || table.Len() != len(twin) {
				t.Fatalf("Get(%d) = %d of %d entries, want %d of %d", key, got, table.Len(), twin[key], len(twin))
			}
		}
		compare(t, &table, twin)
	})
}

func compare(t *rapid.T, table *ordered.Table[number, int], twin map[number]int) {
	keys := make([]number, 0, len(twin))
	for key := range twin {
		keys = append(keys, key)
	}
	slices.Sort(keys)
	want := make([]int, len(keys))
	for n, key := range keys {
		want[n] = twin[key]
	}
	if got := slices.Collect(table.All()); !slices.Equal(got, want) {
		t.Fatalf("All = %v, want %v", got, want)
	}
	middle, _ := slices.BinarySearch(keys, 75)
	got := make([]int, 0, len(want))
	for _, value := range table.From(75) {
		got = append(got, value)
	}
	if !slices.Equal(got, want[middle:]) {
		t.Fatalf("From(75) = %v, want %v", got, want[middle:])
	}
	if len(want) > 0 && table.Last() != want[len(want)-1] {
		t.Fatalf("Last = %d, want %d", table.Last(), want[len(want)-1])
	}
}
