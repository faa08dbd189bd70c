package tally

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestFindingNamesOnlyTheStepsThatItsWorkOverlaps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reported []Finding
		day := New(func(f Finding) { reported = append(reported, f) })
		began := time.Now().Add(1500 * time.Millisecond)
		for _, step := range []string{"check", "stop", "start"} {
			day.Begin(step)
			time.Sleep(time.Second)
		}
		day.Add(FailedRun, began, "payment %d", 7)
		want := Clock(began) + " to " + Clock(time.Now()) + " [stop; start] payment 7"
		if got := day.Findings(FailedRun); len(got) != 1 || got[0].String() != want || !slices.Equal(got, reported) {
			t.Errorf("got %q and the reports %q, want %q", got, reported, want)
		}
	})
}

func TestTimesHaveTheQuantilesOfAllMeasurements(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		day := New(nil)
		for i := range 3000 {
			day.Measure("stop", time.Now().Add(-time.Duration(i%1000)*time.Millisecond))
		}
		const longest = 999 * time.Millisecond
		want := Times{Count: 3000, Median: 500 * time.Millisecond, P99: 990 * time.Millisecond, Longest: longest, LongestBegan: time.Now().Add(-longest)}
		if got := day.Times()["stop"]; got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}
