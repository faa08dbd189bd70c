package msg

import (
	"slices"
	"testing"
)

func TestNameOfAStopGivesItsStepsBack(t *testing.T) {
	const all = 7
	for set := range 1 << all {
		var steps []StepNumber
		for n := range all {
			if set&(1<<n) != 0 {
				steps = append(steps, StepNumber(n+1))
			}
		}
		stop := Step{Kind: StepCancel, Name: StopName(steps, set%2 == 0)}
		if got := slices.Collect(stop.Stopped(all + 1)); !slices.Equal(got, steps) {
			t.Errorf("%q: got %v, want %v", stop.Name, got, steps)
		}
	}
}

// Journals have these names, and their hashes.
func TestNamesOfStopsStay(t *testing.T) {
	if got, want := StopName([]StepNumber{2, 3, 4, 7}, false)+"; "+StopName([]StepNumber{5}, true), "steps 2-4, 7; step 5 after a timeout"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestStopNamesOnlyEarlierSteps(t *testing.T) {
	damaged := Step{Kind: StepCancel, Name: "steps 0, x-3, 2-99999999999"}
	if got := slices.Collect(damaged.Stopped(4)); !slices.Equal(got, []StepNumber{2, 3}) {
		t.Errorf("got %v, want 2 and 3", got)
	}
}
