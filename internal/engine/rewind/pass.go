package rewind

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file finds the passes that have only waited, and can thus begin again in another edition.
// See docs/design/changing-workflows.md#a-run-is-bound-when-it-begins.

// IdlePass returns the start and the signals of a pass that follows another one, and has made no step, drawn no value,
// read no time and received nothing. It returns nil for any other run. A paused pass could not begin again, so it does not count.
func IdlePass(w *msg.Workflow, fields msg.Fields) (deliveries []msg.Delivery) {
	isOpen := !w.Status.Ended() && !w.HandedOver()
	if !isOpen || !w.Follows || w.Paused || w.Seed.IsZero() { // without a seed, no entry shows a draw
		return nil
	}

	idle := false
	fields.Items(msg.JournalField, func(_ int, item []byte) bool {
		entry, err := msg.DecodeEntry(item)
		idle = err == nil && onlyWaits(&entry)
		deliveries = append(deliveries, entry.Deliveries...)
		return idle
	})

	deliveries = slices.DeleteFunc(append(deliveries, w.Begin...), func(d msg.Delivery) bool { return d.Kind == msg.DeliveryAccept })
	if !idle || len(deliveries) == 0 {
		return nil
	}
	if slices.ContainsFunc(deliveries[1:], func(d msg.Delivery) bool { return d.Kind != msg.DeliverySignal }) {
		return nil
	}
	return deliveries
}

// onlyWaits reports whether a turn has recorded nothing but the run's edition. No turn of release 0.5.0 counts,
// because its code may have read the time without a trace.
func onlyWaits(e *msg.Entry) bool {
	hasStep := slices.ContainsFunc(e.Steps, func(s msg.Step) bool { return s.Hash != msg.EditionHash })
	return e.NoneReceived && !hasStep && len(e.Draws) == 0 && !e.Unfinished && e.Cut == 0
}
