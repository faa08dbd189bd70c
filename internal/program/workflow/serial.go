package workflow

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file numbers the messages of a run to other applications. Their idempotency keys follow from these serials, so
// a run that a restore has set back should repeat the serials of the lost work, and give new work new ones.
//
// Invariant: no two messages of a run with one name have the same Count and Undo. Both follow from the recorded steps
// alone, so that no deployment can change them.

// serials has the messages of a run to other applications. A replay rebuilds it.
type serials struct {
	counts map[series]uint32
	steps  map[[2]string][]msg.StepNumber // outside of compensations, by kind and key
}

// series names the messages that are counted together.
type series struct {
	name [3]string // the recorded kind, key and handler
	undo uint32
}

// nextSerial returns the serial of a message. The number of its step would not do, because that shifts if a restored
// run lacks a cancellation or a timer.
func (r *run) nextSerial(name [3]string, number msg.StepNumber, step *msg.Step) msg.Serial {
	if r.serials == nil {
		r.serials = &serials{counts: map[series]uint32{}, steps: map[[2]string][]msg.StepNumber{}}
	}
	s, target := r.serials, [2]string{name[0], name[1]}

	// Another signal is new work, which must not get the answer to the lost one.
	serial := msg.Serial{Heard: r.ids.Heard()}
	if step.Undo.From == 0 {
		s.steps[target] = append(s.steps[target], number)
	} else {
		// A compensation belongs to the steps that it undoes, however the run has come to its end.
		earlier, _ := slices.BinarySearch(s.steps[target], step.Undo.From)
		serial.Undo = uint32(earlier) + 1
		serial.Heard = r.strands.current.undoHeard
	}

	own := series{name, serial.Undo}
	s.counts[own]++
	serial.Count = s.counts[own]
	return serial
}
