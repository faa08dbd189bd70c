package msg

import (
	"math"
	"math/big"
	"math/rand/v2"
	"testing"
	"time"
)

// saturated returns a·factor + b, limited to the range of Time.
func saturated(a, factor, b int64) Time {
	sum := big.NewInt(a)
	sum.Add(sum.Mul(sum, big.NewInt(factor)), big.NewInt(b))
	switch {
	case sum.IsInt64():
		return Time(sum.Int64())
	case sum.Sign() > 0:
		return Never
	}
	return math.MinInt64
}

func TestTimesSaturate(t *testing.T) {
	numbers := []int64{0, 1, -1, math.MaxInt64, math.MaxInt64 - 1, math.MinInt64, math.MinInt64 + 1}
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		numbers = append(numbers, int64(random.Uint64())>>random.IntN(4))
	}
	for _, a := range numbers {
		for _, b := range numbers {
			if got, want := Time(a).Add(time.Duration(b)), saturated(a, 1, b); got != want {
				t.Fatalf("%d + %d: got %d, want %d", a, b, got, want)
			}
		}
		for _, seconds := range []int64{a / 1e9, a/1e9 + 1, a/1e9 - 1, a / 1e7} {
			at := time.Unix(seconds, 854_775_807)
			if got, want := TimeOf(at), saturated(seconds, 1e9, 854_775_807); got != want {
				t.Fatalf("%v: got %d, want %d", at, got, want)
			}
		}
	}
}

func TestPauseNeverShrinks(t *testing.T) {
	for _, r := range []Retry{
		{First: math.MaxInt64, Max: math.MaxInt64},
		{First: math.MaxInt64 - 1, Max: math.MaxInt64},
		{First: time.Hour, Max: math.MaxInt64, FactorPercent: 100_000},
		{Max: math.MaxInt64 - 100},
	} {
		for attempt := uint32(1); attempt < 100; attempt++ {
			if pause, next := r.Pause(attempt), r.Pause(attempt+1); pause <= 0 || next < pause {
				t.Fatalf("%+v: the pauses after attempt %d and the next are %v and %v", r, attempt, pause, next)
			}
		}
	}
}
