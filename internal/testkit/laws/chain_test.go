package laws

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/holdfast-io/holdfast/internal/base/chain"
)

// TestListKeepsTheOrderOfItsItems compares a list with a slice over random operations.
func TestListKeepsTheOrderOfItsItems(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var list chain.List[int]
		links, twin := make([]chain.Link[int], 20), []int(nil)
		for range rapid.IntRange(0, 60).Draw(t, "operations") {
			item := rapid.IntRange(0, len(links)-1).Draw(t, "item")
			if place := slices.Index(twin, item); place < 0 && rapid.Bool().Draw(t, "push") {
				list.Push(&links[item], item)
				twin = append(twin, item)
			} else {
				list.Remove(&links[item])
				twin = slices.DeleteFunc(twin, func(other int) bool { return other == item })
			}
			if got := slices.Collect(list.All()); !slices.Equal(got, twin) || links[item].Listed() != slices.Contains(twin, item) {
				t.Fatalf("got %v, want %v", got, twin)
			}
			if list.Len() != len(twin) {
				t.Fatalf("Len = %d, want %d", list.Len(), len(twin))
			}
		}
		if first := append(twin, 0)[0]; list.First() != first {
			t.Fatalf("First = %d, want %d", list.First(), first)
		}
	})
}
