package seedtest

import (
	"math"
	"math/bits"
	"math/rand/v2"
	"testing"
)

func TestDrawsReachAllValuesAndMagnitudesWithinTheirBounds(t *testing.T) {
	source := &T{t, rand.New(rand.NewPCG(1, 0))}
	values, magnitudes := map[int]bool{}, map[int]bool{}
	for range 10_000 {
		values[In(source, -3, 6)] = true
		magnitudes[bits.Len64(In[uint64](source, 0, math.MaxUint64))] = true
	}
	if len(values) != 10 || !values[-3] || !values[6] || len(magnitudes) != 65 {
		t.Errorf("got %v and %d magnitudes, want -3 to 6 and 65", values, len(magnitudes))
	}
}

func TestSeedRepeatsItsDraws(t *testing.T) {
	t.Setenv("RAPID_SEED", "")
	defer func(before uint64) { *only = before }(*only)
	for seed, wantOne := range map[uint64]bool{0: false, 7: true} {
		*only = seed
		texts := map[string]bool{}
		for range 2 {
			Check(t, func(t *T) { texts[t.Text(20)] = true })
		}
		if (len(texts) == 1) != wantOne {
			t.Errorf("-property-seed=%d: got %d different texts", seed, len(texts))
		}
	}
}

func TestVariableSetsTheFirstSeed(t *testing.T) {
	t.Setenv("RAPID_SEED", "7")
	seed := uint64(7)
	Check(t, func(t *T) {
		if got, want := t.random.Uint64(), rand.NewPCG(seed, 0).Uint64(); got != want {
			t.Errorf("got %d, want %d, the first draw of seed %d", got, want, seed)
		}
		seed++
	})
}
