package workflow

// This file numbers the messages of a run to other applications. Their idempotency keys follow from these serials, so
// a run that a restore has set back should repeat the serials of the lost work, and give new work new ones.

// serials has the history of a run's messages to other applications, by their recorded names. A replay rebuilds it.
type serials struct {
	counts map[[3]string]uint32 // by kind, key and handler
	heard  map[[2]string]uint32 // by kind and key: the signals before the last message outside of a compensation
}

// nextSerial returns a number that no other message of the run with this name has. It is never 0.
func (r *run) nextSerial(name [3]string) uint64 {
	if r.serials == nil {
		r.serials = &serials{counts: map[[3]string]uint32{}, heard: map[[2]string]uint32{}}
	}
	s := r.serials

	// The number of the step would not do: it shifts if the restored run lacks a cancellation or a timer.
	s.counts[name]++

	// Another signal is new work, which must not get the answer to the lost one. But a compensation belongs to the
	// message that it undoes, and must not take effect again because the run has come to it by other signals.
	target := [2]string{name[0], name[1]}
	heard, wasSent := s.heard[target]
	if isUndoing := r.strands.current.undo.From > 0; !isUndoing {
		heard = r.ids.Heard()
		s.heard[target] = heard
	} else if !wasSent {
		heard = r.ids.Heard()
	}
	return uint64(heard)<<32 | uint64(s.counts[name])
}
