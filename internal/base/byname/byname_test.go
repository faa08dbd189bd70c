package byname

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

func TestTableAgreesWithAMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	draw := func() string { return strconv.FormatInt(random.Int64N(2000), 36)[1:] } // some are empty
	var table Table[int]
	want := map[string]int{}
	for n := range 5000 {
		if name := draw(); table.Get(name) != want[name] {
			t.Fatalf("%q: got %d, want %d", name, table.Get(name), want[name])
		}
		name := draw()
		table.Set(name, n+1)
		want[name] = n + 1
	}
	if !maps.Equal(maps.Collect(table.All()), want) || !slices.Equal(slices.Sorted(table.Names()), slices.Sorted(maps.Keys(want))) {
		t.Error("the table yields other entries than the map has")
	}
}
