package sorting

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestSliceAgreesWithTheStableSortOfSlices(t *testing.T) {
	byLastDigit := func(a, b int) int { return a%10 - b%10 }
	random := rand.New(rand.NewPCG(1, 2))
	for _, length := range []int{0, 1, 2, 19, 1000} {
		got := random.Perm(length)
		want := slices.SortedStableFunc(slices.Values(got), byLastDigit)
		if Slice(got, byLastDigit); !slices.Equal(got, want) {
			t.Errorf("%d items: got %v, want %v", length, got, want)
		}
	}
}
