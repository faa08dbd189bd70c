package fault

import "testing"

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
