package workflow

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// awaitsMax bounds the awaited steps in an entry of a journal. The search for deadlocks
// ignores runs that await more.
const awaitsMax = 64

// awaitedSteps returns the steps of which one has to end before the run continues. It
// returns none if a timer, an activity or a program outside can also make the run
// continue.
func (r *run) awaitedSteps() (steps []msg.StepNumber) {
	for _, c := range r.coroutines {
		for _, f := range c.waits {
			switch {
			case f.done || f.kind == 0 && f.signal == nil: // another coroutine completes it
			case f.kind == msg.StepFinish:
				steps = append(steps, r.unfinished()...)
			case f.kind == msg.StepCall || f.kind == msg.StepChild || f.kind == msg.StepEvent || f.kind == msg.StepLock:
				steps = append(steps, f.step)
			default:
				return nil
			}
			if len(steps) > awaitsMax {
				return nil
			}
		}
	}
	slices.Sort(steps)
	return slices.Compact(steps)
}

// unfinished returns the steps of sent messages that are not handled yet, at most
// awaitsMax+1.
func (r *run) unfinished() (steps []msg.StepNumber) {
	if r.sent > awaitsMax {
		return make([]msg.StepNumber, awaitsMax+1)
	}
	for _, step := range sorted(r.open) {
		if r.open[step].kind == msg.StepSend {
			steps = append(steps, step)
		}
	}
	return steps
}
