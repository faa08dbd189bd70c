package pace

import "time"

const (
	// spacingLead is the factor by which attempts may begin faster than their estimated cost allows. Without it, an
	// activity that merely waits beside busy processors could never become faster.
	spacingLead = 1.15
	// costSample is the least number of attempts, for each processor, over which their cost is averaged.
	costSample = 32
)

// spacing spreads the beginnings of attempts that first wait and then compute: those that begin together would compute
// together. It charges them for all the time in which the processors are busy.
type spacing struct {
	busy   time.Duration
	ended  int
	credit float64 // attempts that may begin before the next look
}

// gap returns the busy time for each attempt, or 0 if none has ended.
func (s *spacing) gap() time.Duration {
	if s.ended == 0 {
		return 0
	}
	return min(s.busy/time.Duration(s.ended), roundMin)
}

// halveGap lets attempts begin twice as fast.
func (s *spacing) halveGap() { s.busy = s.gap() * time.Duration(s.ended) / 2 }

// pass notes the time between two looks. The estimate forgets the attempts before a sample of the given size.
func (s *spacing) pass(took time.Duration, busy bool, sample int) {
	if busy {
		s.busy += took
	}
	if s.ended > 2*sample {
		s.busy, s.ended = s.busy/2, s.ended/2
	}
	s.credit = min(s.credit, 1) + spacingLead*float64(took)/float64(max(s.gap(), 1))
}
