package survey

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestLocalStepEndsAfterItsRecordedTime(t *testing.T) {
	var j journal
	j.add(&msg.Entry{Time: 1, Steps: []msg.Step{{Kind: msg.StepLocal}, {Kind: msg.StepLocal, Took: 4 * time.Second}}})
	for n, want := range []int64{0, 4000} {
		if got := milliseconds(j.steps[n].began, j.steps[n].ended); got != want {
			t.Errorf("step %d: got %v ms, want %d", n+1, got, want)
		}
	}
}
