package fulltest

import (
	"slices"
	"strconv"
	"testing"
)

func TestCountIsLargeOnlyInTheLongForm(t *testing.T) {
	for _, c := range []struct {
		full, long string
		count      int
		slow       bool
	}{{"", "", 3, false}, {"0", "0", 3, false}, {"1", "", 3, true}, {"", "1", 100, true}, {"1", "1", 100, true}} {
		t.Setenv(fullVariable, c.full)
		t.Setenv(longVariable, c.long)
		if count, slow := Count(3, 100), runsSlowTests(); count != c.count || slow != c.slow {
			t.Errorf("%+v: got the count %d, and slow tests %t", c, count, slow)
		}
	}
}

func TestSeedRepeatsASampleAndOtherSeedsReachEveryCase(t *testing.T) {
	cases := []int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9}
	t.Setenv(longVariable, "")

	tried := map[int]bool{}
	for seed := range 30 {
		t.Setenv(seedVariable, strconv.Itoa(seed))
		sample := Sample(t, 3, cases)
		if len(sample) != 3 || sample[0] >= sample[1] || sample[1] >= sample[2] {
			t.Fatalf("seed %d: got %v, want three different cases in their order", seed, sample)
		}
		if again := Sample(t, 3, cases); !slices.Equal(again, sample) {
			t.Fatalf("seed %d: got %v, and then %v", seed, sample, again)
		}
		for _, c := range sample {
			tried[c] = true
		}
	}
	if len(tried) != len(cases) {
		t.Errorf("30 seeds have tried only %v", tried)
	}

	t.Setenv(longVariable, "1")
	if sample := Sample(t, 3, cases); !slices.Equal(sample, cases) {
		t.Errorf("the long form has only %v", sample)
	}
}
