package ids

import (
	"hash/crc32"
	"slices"
)

// This file adds the signals and promises that the code has received to a checksum. A run that gets other work from outside
// after a restore thus makes other ids. A turn that a crash repeats needs the same ids, although more may have arrived.
// So results of steps never count. In its own turn, an input counts for the ids of NewID and of activities, which no partner
// sees before the turn's inputs are durable. For other values it counts only in the strand that had to wait for it.

// Hear notes a signal or a promise that the code has received. Waiter is the strand that has waited for it alone, or nil.
func (s *Source) Hear(body []byte, waiter *Position) {
	d := s.drawing()
	d.hearing = append(d.hearing, input{sum: crc32.ChecksumIEEE(body) + 1, waiter: waiter})
}

// NoteChoice notes that a wait for a signal or a promise could have ended in another way.
func (s *Source) NoteChoice() { s.drawing().selects = true }

// input is a signal or a promise that the code has received in the present entry.
type input struct {
	sum    uint32
	waiter *Position // nil if another future could have ended the wait
}

// keepHeard lets the inputs of the last entry count for all strands. A sum does not depend on how turns group them.
func (s *Source) keepHeard() {
	for _, one := range s.draws.hearing {
		s.heard += one.sum
	}
	s.draws.hearing = s.draws.hearing[:0]
}

// heardBy returns the checksum for one strand.
func (s *Source) heardBy(strand *Position) uint32 {
	sum := s.heard
	if s.draws == nil {
		return sum
	}
	for _, one := range s.draws.hearing {
		if one.waiter == strand {
			sum += one.sum
		}
	}
	return sum
}

// heardByAll returns the checksum of the inputs that any strand has received.
func (s *Source) heardByAll() uint32 {
	sum := s.heard
	if s.draws == nil {
		return sum
	}
	for _, one := range s.draws.hearing {
		sum += one.sum
	}
	return sum
}

// hasUncountedInput reports whether the code has received an input that heardBy leaves out.
func (s *Source) hasUncountedInput(strand *Position) bool {
	return s.draws != nil && slices.ContainsFunc(s.draws.hearing, func(one input) bool { return one.waiter != strand })
}
