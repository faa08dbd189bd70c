package fault

import (
	"slices"
	"testing"
)

func TestFaultsHappenAtTheirRate(t *testing.T) {
	f := NewSource(1, Rates{Crash: 0.1}, false, nil)
	crashes := 0
	for range 100_000 {
		if f.Happen(Crash) {
			crashes++
		}
		if f.Happen(Sync) {
			t.Fatal("a fault with rate 0 has happened")
		}
	}
	if crashes < 9_000 || crashes > 11_000 {
		t.Errorf("got %d crashes in 100,000, want about a tenth", crashes)
	}
}

// TestShrinkKeepsOnlyNeededFaultsAndOperations shrinks a schedule that fails if it has two
// particular faults and five operations.
func TestShrinkKeepsOnlyNeededFaultsAndOperations(t *testing.T) {
	var all []Fault
	for n := range 60 {
		all = append(all, Fault{Kind: Kind(n % int(Count)), Number: n})
	}
	runs := 0
	small := Shrink(Schedule{Faults: all, Operations: 300}, func(s Schedule) bool {
		runs++
		return s.Operations >= 5 && slices.Contains(s.Faults, all[17]) && slices.Contains(s.Faults, all[44])
	})
	if len(small.Faults) != 2 || small.Operations != 5 {
		t.Errorf("got %+v after %d runs", small, runs)
	}
}
