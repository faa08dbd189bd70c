package rewind

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a pass is idle only if its data proves that. One of release 0.5.0 has neither Follows nor NoneReceived.
func TestPassIsIdleOnlyIfItsFactsSaySo(t *testing.T) {
	signal := func(name string) []msg.Delivery { return []msg.Delivery{{Kind: msg.DeliverySignal, Name: name}} }
	type run struct {
		msg.Workflow
		first, second msg.Entry
	}
	for name, c := range map[string]struct {
		change     func(*run)
		deliveries int
	}{
		"it has left a signal":         {func(*run) {}, 2},
		"it has recorded its edition":  {func(r *run) { r.first.Steps = []msg.Step{{Kind: msg.StepPatch, Hash: msg.EditionHash}} }, 2},
		"it has made a step":           {func(r *run) { r.first.Steps = []msg.Step{{Kind: msg.StepPatch}} }, 0},
		"it may have read the time":    {func(r *run) { r.first.NoneReceived = false }, 0},
		"it may have taken the signal": {func(r *run) { r.second.NoneReceived = false }, 0},
		"it has got a cancellation":    {func(r *run) { r.second.Deliveries[0].Kind = msg.DeliveryCancel }, 0},
		"it may be the first pass":     {func(r *run) { r.Follows = false }, 0},
		"it may have drawn a value":    {func(r *run) { r.Seed = msg.Fingerprint{} }, 0},
		"it is paused":                 {func(r *run) { r.Paused = true }, 0},
	} {
		r := run{
			Workflow: msg.Workflow{Status: msg.WorkflowRunning, Seed: msg.Fingerprint{1}, Follows: true},
			first:    msg.Entry{Deliveries: []msg.Delivery{{Kind: msg.DeliveryStart, Payload: msg.Payload{Body: []byte("5")}}}, NoneReceived: true},
			second:   msg.Entry{Deliveries: signal("empty"), NoneReceived: true},
		}
		c.change(&r)
		if got := IdlePass(&r.Workflow, msg.Journal{msg.AppendEntry(nil, &r.first), msg.AppendEntry(nil, &r.second)}); len(got) != c.deliveries {
			t.Errorf("%s: got %d deliveries, want %d", name, len(got), c.deliveries)
		}
	}
}
