package rewind

import "github.com/holdfast-io/holdfast/internal/msg"

// This file finds the children that are repaired through their parent. See docs/design/restarts.md#children-with-a-generated-id.

// LostChildren returns the children from which the run expects no result, because it has their failure or has ended
// without them. The value tells whether a restart of the run gives the child another id.
func (l *Ledger) LostChildren(ended bool) map[msg.Ref]bool {
	// A repair keeps more ids than a restart from the beginning, which alone repeats the steps before the failed one.
	from := l.FromFailed(msg.RestartForce)
	before, after := l.FreshIDs(0), l.FreshIDs(from)

	lost := map[msg.Ref]bool{}
	for n := range l.steps {
		s := &l.steps[n]
		if s.kind != msg.StepChild || s.abandoned || s.hasSucceeded() || (s.isOpen() && !ended) {
			continue
		}
		child, fresh := msg.ParseRef(s.name), after
		if msg.StepNumber(n+1) < from {
			fresh = before
		}
		lost[child] = fresh.Name(child)
	}

	if l.tail.Kind != "" && l.ending != "" {
		lost[l.tail] = after.Name(l.tail)
	}
	return lost
}

// RepairsCompensation reports whether a restart from a step only finishes the compensations of the run.
func (l *Ledger) RepairsCompensation(step msg.StepNumber, options msg.RestartOptions) bool {
	if step == msg.FailedStep {
		step = l.FromFailed(options)
	}
	return step > 0 && step <= msg.StepNumber(len(l.steps)) && l.steps[step-1].needsRepair() && l.isClosing(step, options)
}
