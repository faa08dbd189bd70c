package translate

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestStepPageHasTheWaitsForSignals(t *testing.T) {
	signal := func(name string) []msg.Delivery { return []msg.Delivery{{Kind: msg.DeliverySignal, Name: name}} }
	one := make([]msg.Step, 1)
	journal := []msg.Entry{
		{Time: 1, Steps: one, AwaitsSignals: []string{"no", "yes"}},
		{Time: 2, Steps: one, Deliveries: signal("early"), AwaitsSignals: []string{"no", "yes"}},
		{Time: 3, Steps: one, Deliveries: signal("yes"), AwaitsSignals: []string{"yes"}},
	}
	running, terminated := msg.Workflow{Status: msg.WorkflowRunning}, msg.Workflow{Status: msg.WorkflowTerminated, EndedAt: 4}
	for _, c := range []struct {
		run      msg.Workflow
		from, to int
		want     string
	}{
		{running, 0, math.MaxInt, "early came 0-2, yes came 1-3, no 1-3, yes 3-0"},
		{terminated, 0, math.MaxInt, "early came 0-2, yes came 1-3, no 1-3, yes 3-4"},
		{running, 0, 2, "early came 0-2, no 1-3"},
		{running, 3, math.MaxInt, "yes 3-0"},
	} {
		page := new(stepPage)
		addEvents(page, journal, &c.run, c.from, c.to, 10)
		var got []string
		for _, e := range page.Events {
			got = append(got, fmt.Sprintf("%s came %d-%d", e.Name, e.AwaitedSince.Nanosecond(), e.Time.Nanosecond()))
		}
		for _, w := range page.SignalWaits {
			got = append(got, fmt.Sprintf("%s %d-%d", w.Name, w.Since.Nanosecond(), w.Until.Nanosecond()))
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%v, steps %d to %d: got %q, want %q", c.run.Status, c.from, c.to, got, c.want)
		}
	}
}
