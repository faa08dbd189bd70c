package workflow

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestInboxKeepsTheOrderOfArrivalAndDropsEarlierSignalsAtTheirStep(t *testing.T) {
	var in inbox
	for _, name := range []string{"b", "a", "c", "b"} {
		in.add(name, &msg.Delivery{Name: name})
	}
	in.signal("a").dequeue()
	in.planDrops([]msg.Drop{{Step: 1, Signals: 2}})
	for step, want := range []string{"bcb", "cb"} {
		in.dropSignals(msg.StepNumber(step))
		var got strings.Builder
		for _, d := range in.unreceived() {
			got.WriteString(d.Name)
		}
		if got.String() != want {
			t.Errorf("after step %d: got %s, want %s", step, &got, want)
		}
	}
}
