package ordered_test

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/ordered"
)

// The test adds and deletes random items, fewer and more than a batch between two reads.
func TestTreeHasTheItemsOfASetInOrder(t *testing.T) {
	random, tree, set := rand.New(rand.NewPCG(1, 2)), ordered.NewTree(cmp.Compare[int]), map[int]bool{}
	for round := range 300 {
		for range round {
			switch n := random.IntN(500); {
			case set[n]:
				tree.Delete(n)
				delete(set, n)
			case n%5 == 0:
				tree.Load(n)
				set[n] = true
			default:
				tree.Add(n)
				set[n] = true
			}
		}
		length, all, want := tree.Len(), tree.Scan, slices.Sorted(maps.Keys(set))
		if round%2 == 1 {
			all = func(yield func(int) bool) { tree.Ascend(round, yield) }
			want = slices.DeleteFunc(want, func(n int) bool { return n < round })
		}
		if got := slices.Collect(all); !slices.Equal(got, want) || length != len(set) {
			t.Fatalf("round %d: got %v of %d items, want %v of %d", round, got, length, want, len(set))
		}
	}
}
