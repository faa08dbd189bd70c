package tally

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestFindingNamesOnlyTheStepsThatItsWorkOverlaps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		day := New()
		began := time.Now().Add(1500 * time.Millisecond)
		for _, step := range []string{"check", "stop", "start"} {
			day.Begin(step)
			time.Sleep(time.Second)
		}
		day.Add(FailedRun, began, "payment %d", 7)
		want := []string{Clock(began) + " to " + Clock(time.Now()) + " [stop; start] payment 7"}
		if got := day.Findings(FailedRun); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
