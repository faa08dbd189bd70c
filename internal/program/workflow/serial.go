package workflow

import "github.com/holdfast-io/holdfast/internal/msg"

// This file numbers the messages of a run to other applications. Their idempotency keys follow from these serials, so
// a run that a restore has set back should repeat the serials of the lost work, and give new work new ones.

// series names the messages that are counted together. A replay counts them again.
type series struct {
	name [3]string // the recorded kind, key and handler
	undo uint32
}

// nextSerial returns a serial that no other message of the run with this name has.
func (r *run) nextSerial(name [3]string) msg.Serial {
	if r.serials == nil {
		r.serials = map[series]uint32{}
	}

	// The number of the step would not do: it shifts if the restored run lacks a cancellation or a timer.
	s := series{name, r.strands.current.undo.Number}
	r.serials[s]++

	// Another signal is new work, which must not get the answer to the lost one. But a compensation must not take
	// effect again because the run has come to it by other signals.
	heard := r.ids.Heard()
	if s.undo > 0 {
		heard = r.end.heardByUndo
	}
	return msg.Serial{Count: r.serials[s], Undo: s.undo, Heard: heard}
}
