package msg

import (
	"fmt"
	"slices"
	"testing"
)

// besidePod returns the paths of some fields beside an SDK's type, which has a thousand.
func besidePod(pod string, own ...string) []string {
	paths := append(own, pod)
	for n := range 1000 {
		paths = append(paths, fmt.Sprintf("%s.AFieldOfTheSDK%d", pod, n))
	}
	slices.Sort(paths)
	return paths
}

// crowdedLog returns a log that has no room for another large input.
func crowdedLog() *FieldLog {
	return NewFieldLog([]KindRule{fieldChange{Slot: "crowd", Added: []string{fmt.Sprintf("%*s", fieldLogBytesMax/2, "")}}.rule()})
}

func TestRenameBesideALargeTypeIsSeen(t *testing.T) {
	s := InputSlot("order", HandlerRun)
	for _, c := range []struct {
		before, after []string
		want          string
	}{
		{besidePod("Pod", "Cents"), besidePod("Pod", "Amount"), "[{Cents [Amount] true}]"},
		{besidePod("Job.Pod", "Job", "Job.Cents"), besidePod("Job.Pod", "Job", "Job.Amount"), "[{Job.Cents [Job.Amount] true}]"},
		{besidePod("Pod", "Cents"), besidePod("Pod", "Pod.Cents"), "[]"},
		{besidePod("Pod", "Cents"), besidePod("Pod", "Cents", "Fee"), "[]"},
	} {
		l := crowdedLog().with(s, 10, c.before...).with(s, 20, c.after...)
		program := SlotFields{s, c.after}
		if got := fmt.Sprint(l.Renames(program)); got != c.want {
			t.Errorf("got the renames %s, want %s", got, c.want)
		}

		rules, leftOut := l.Deploy([]SlotFields{program}, 30)
		if len(rules) > 0 || !slices.Contains(leftOut, s) || l.bytes > fieldLogBytesMax/2+smallEntryBytesMax {
			t.Errorf("a restart: got %d rules in a log of %d bytes, and %q left out; want only an outline, and its warning", len(rules), l.bytes, leftOut)
		}
	}
}

func TestTypeThatShrinksIsRecordedWholeAgain(t *testing.T) {
	s, small := InputSlot("order", HandlerRun), []string{"Cents", "Pod", "Pod.Name"}
	l := crowdedLog().with(s, 10, besidePod("Pod", "Cents")...).with(s, 20, small...)
	if got := l.At(s, LatestTime); !slices.Equal(got, small) {
		t.Errorf("got %q, want %q", got, small)
	}
}
