package rewind

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a pass of release 0.5.0, which has neither Follows nor NoneReceived, is idle only if its data proves that.
func TestPassIsIdleOnlyIfItsFactsSaySo(t *testing.T) {
	signal := func(name string) []msg.Delivery { return []msg.Delivery{{Kind: msg.DeliverySignal, Name: name}} }
	type run struct {
		msg.Workflow
		first, second msg.Entry
	}
	sameInput := msg.FingerprintOf("", "5")
	for name, c := range map[string]struct {
		change     func(*run)
		deliveries int
	}{
		"it has left a signal":              {func(*run) {}, 2},
		"it has recorded its edition":       {func(r *run) { r.first.Steps = []msg.Step{{Kind: msg.StepPatch, Hash: msg.EditionHash}} }, 2},
		"it has made a step":                {func(r *run) { r.first.Steps = []msg.Step{{Kind: msg.StepPatch}} }, 0},
		"it has waited for the signal":      {func(r *run) { r.second.Deliveries = signal("add") }, 0},
		"it has moved on":                   {func(r *run) { r.second.AwaitsSignals = []string{"pay"} }, 0},
		"it may have taken an early signal": {func(r *run) { r.first.Deliveries = append(r.first.Deliveries, signal("pay")...) }, 0},
		"it has got a cancellation":         {func(r *run) { r.second.Deliveries[0].Kind = msg.DeliveryCancel }, 0},
		"it may be the first pass":          {func(r *run) { r.Input = sameInput }, 0},
		"it is known to follow":             {func(r *run) { r.Input, r.Follows = sameInput, true }, 2},
		"a restart may have begun it":       {func(r *run) { r.Lineage = &msg.Lineage{Earlier: 1} }, 0},
		"it may have drawn a value":         {func(r *run) { r.Seed = msg.Fingerprint{} }, 0},
		"it is paused":                      {func(r *run) { r.Paused = true }, 0},
	} {
		r := run{
			Workflow: msg.Workflow{Status: msg.WorkflowRunning, Seed: msg.Fingerprint{1}, Input: msg.FingerprintOf("", "0")},
			first:    msg.Entry{Deliveries: []msg.Delivery{{Kind: msg.DeliveryStart, Payload: msg.Payload{Body: []byte("5")}}}, AwaitsSignals: []string{"add"}},
			second:   msg.Entry{Deliveries: signal("empty"), AwaitsSignals: []string{"add"}},
		}
		c.change(&r)
		if got := IdlePass(&r.Workflow, msg.Journal{msg.AppendEntry(nil, &r.first), msg.AppendEntry(nil, &r.second)}); len(got) != c.deliveries {
			t.Errorf("%s: got %d deliveries, want %d", name, len(got), c.deliveries)
		}
	}
}
