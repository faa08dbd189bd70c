package rewind

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file finds the passes that have only waited, and can thus begin again in another edition. See docs/adr/0166.

// IdlePass returns the start and the signals of a pass that follows another one, and has made no step, drawn no value
// and received nothing. It returns nil for any other run. A paused pass could not begin again, so it does not count.
func IdlePass(w *msg.Workflow, fields msg.Fields) (deliveries []msg.Delivery) {
	isOpen := !w.Status.Ended() && !w.HandedOver()
	if !isOpen || w.Paused || w.Seed.IsZero() { // without a seed, no entry shows a draw
		return nil
	}
	var before *msg.Entry
	idle := false
	fields.Items(msg.JournalField, func(_ int, item []byte) bool {
		entry, err := msg.DecodeEntry(item)
		idle = err == nil && onlyWaits(&entry) && receivesNothing(&entry, before, fields)
		deliveries = append(deliveries, entry.Deliveries...)
		before = &entry
		return idle
	})
	deliveries = slices.DeleteFunc(append(deliveries, w.Begin...), func(d msg.Delivery) bool { return d.Kind == msg.DeliveryAccept })
	if !idle || len(deliveries) == 0 || !followsPass(w, deliveries[0].Payload) {
		return nil
	}
	if slices.ContainsFunc(deliveries[1:], func(d msg.Delivery) bool { return d.Kind != msg.DeliverySignal }) {
		return nil
	}
	return deliveries
}

// onlyWaits reports whether a turn has recorded nothing but the run's edition.
func onlyWaits(e *msg.Entry) bool {
	hasStep := slices.ContainsFunc(e.Steps, func(s msg.Step) bool { return s.Hash != msg.EditionHash })
	return !hasStep && len(e.Draws) == 0 && !e.Unfinished && e.Cut == 0
}

// receivesNothing reports whether the code has left all signals of an entry. Before is nil for the first entry.
//
// Release 0.5.0 has not recorded that. But it has noted the receipt of each request, and a signal for which no strand
// waits lets no code run.
func receivesNothing(e, before *msg.Entry, fields msg.Fields) bool {
	mayBeReceived := func(d msg.Delivery) bool {
		if d.Kind != msg.DeliverySignal {
			return false
		}
		if id := d.By.RequestID(); !id.IsZero() {
			receipt, isOpen := fields.Entry(msg.RequestsField, string(id[:]))
			return !isOpen || len(receipt) > 0
		}
		return before == nil || slices.Contains(before.AwaitsSignals, d.Name) || !slices.Equal(before.AwaitsSignals, e.AwaitsSignals)
	}
	return e.NoneReceived || !slices.ContainsFunc(e.Deliveries, mayBeReceived)
}

// followsPass reports whether a tail call to its own id has begun a run with an input.
//
// Release 0.5.0 has not recorded that either. But the header keeps the fingerprint of the first input, and apart from
// such a tail call only a restart gives a run another one.
func followsPass(w *msg.Workflow, input msg.Payload) bool {
	lineage := w.LineageOrZero()
	mayBeRestarted := lineage.Earlier > 0 && !lineage.Replaced
	return w.Follows || !mayBeRestarted && w.Input != msg.FingerprintOf([]byte(input.ContentType), input.Body)
}
