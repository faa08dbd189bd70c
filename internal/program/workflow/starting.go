package workflow

import "github.com/holdfast-io/holdfast/internal/msg"

// sought returns the starting signals, out of some present names, for which the code has looked in this pass. The engine
// decides whether the run continues for them, because only it knows the signals that no turn has got yet.
func (in *inbox) sought(starting []string) *msg.Sought {
	s := &msg.Sought{HasReceived: !in.hasReceivedNone()}
	for _, name := range starting {
		if signal := in.signals[name]; signal != nil && signal.sought {
			s.Names = append(s.Names, name)
		}
	}
	return s
}
