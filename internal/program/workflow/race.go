package workflow

import (
	"errors"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file parks a run whose loop takes Select or Any for a selector which fires each future once. A future stays
// ready, so such a loop counts one result many times, or never waits.

var (
	errRepeatedSelect = errors.New("a Select has returned the same future again: remove a ready future from the arguments, or keep the first result in a variable")
	errRepeatedAny    = errors.New("an Any has returned the same result again: use Select and remove a ready future from the arguments, or keep the first result in a variable")
)

// winsKept is the number of winners that a strand remembers. One round of a loop may have several races, also in helpers.
const winsKept = 8

// win is a call of Select or Any that has returned a future.
type win struct {
	winner *Future
	of     []*Future
}

// recentWins has the last win of each recent winner of a strand, the oldest first.
type recentWins []win

// add remembers a win, and reports whether it repeats the previous one of its winner.
func (r *recentWins) add(now win) (repeated bool) {
	if i := slices.IndexFunc(*r, func(w win) bool { return w.winner == now.winner }); i >= 0 {
		repeated = now.repeats((*r)[i])
		*r = slices.Delete(*r, i, i+1)
	} else if len(*r) == winsKept {
		*r = slices.Delete(*r, 0, 1)
	}
	*r = append(*r, now)
	return repeated
}

// repeats reports whether the code seems to expect another winner than in an earlier race.
func (w win) repeats(earlier win) bool {
	if slices.Equal(w.of, earlier.of) {
		return true
	}

	added, removed := without(w.of, earlier.of), without(earlier.of, w.of)
	switch {
	case len(added) == 0 && len(removed) == 0:
		return true
	case len(removed) == 0 && w.winner.isWork():
		// The list only grows, and keeps work that has ended.
		return len(earlier.of) > 1
	case slices.ContainsFunc(added, (*Future).isWork), slices.ContainsFunc(removed, (*Future).isWork):
		// One deadline may rightly be raced against other work in each round.
		return false
	}

	// Each round has its own timer or Receive, but waits for the same work.
	return slices.ContainsFunc(w.of, func(f *Future) bool { return f != w.winner && f.isWork() })
}

// without returns the futures of a list that another one lacks.
func without(list, other []*Future) []*Future {
	known := make(map[*Future]bool, len(other))
	for _, f := range other {
		known[f] = true
	}
	return slices.DeleteFunc(slices.Clone(list), func(f *Future) bool { return known[f] })
}

// isWork reports whether the future is more than a wait for a time, a signal or a condition.
func (f *Future) isWork() bool {
	return f.kind != msg.StepTimer && f.signal == nil && f.condition == nil
}

// noteWin parks the run with an error if the strand has had the same win before. It keeps the slice.
func (x *Context) noteWin(of []*Future, winner int, ifRepeated error) {
	if x.run.strands.current.wins.add(win{winner: of[winner], of: of}) {
		x.FailOrReport(ifRepeated)
	}
}
