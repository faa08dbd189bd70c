package journal

import (
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file records the ids and random numbers of a turn.

// AddValue adds a draw of one value. It joins it to an earlier draw if it can.
func (w *Writer) AddValue(one msg.Draw) {
	o := w.outcome
	opening := min(w.load.opening.draws, len(o.Draws)) // the turn may be divided there
	o.Draws = append(o.Draws[:opening], appendValue(o.Draws[opening:], one)...)
}

// appendValue adds a value to the draws of a turn.
func appendValue(draws []msg.Draw, one msg.Draw) []msg.Draw {
	for i := len(draws) - 1; i >= 0 && draws[i].Step == one.Step; i-- {
		last := &draws[i]
		if last.Kind != one.Kind {
			continue
		}
		if last.Seed != one.Seed || last.First+last.Count != one.First || last.Place != one.Place || last.Undos != one.Undos {
			break
		}
		last.Count++
		return draws
	}
	return append(draws, one)
}

// AddDraws adds draws as they are.
func (w *Writer) AddDraws(draws ...msg.Draw) { w.outcome.Draws = append(w.outcome.Draws, draws...) }

// TakeValuesAfter removes and returns the values that were drawn right after a step.
func (w *Writer) TakeValuesAfter(step msg.StepNumber) []msg.Draw {
	isLate := func(d msg.Draw) bool { return d.Step == step && !d.Seed.IsZero() }
	late := slices.DeleteFunc(slices.Clone(w.outcome.Draws), func(d msg.Draw) bool { return !isLate(d) })
	w.outcome.Draws = slices.DeleteFunc(w.outcome.Draws, isLate)
	return late
}

// NoteName marks the draws of the present segment that have an id in the name of the next step. The name may be empty.
func (w *Writer) NoteName(name string, segmentStart msg.StepNumber) {
	if w.outcome == nil || name == "" {
		return
	}
	draws := w.outcome.Draws
	for i := len(draws) - 1; i >= 0 && draws[i].Step >= segmentStart; i-- {
		d := &draws[i]
		for n := uint64(0); n < d.Count && d.Kind == msg.DrawID && !d.Names; n++ {
			d.Names = strings.Contains(name, msg.DrawnID(d.Seed, d.First+n)[:msg.NamingDigits])
		}
	}
}
