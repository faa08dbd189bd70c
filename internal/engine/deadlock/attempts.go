package deadlock

import (
	"cmp"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file has the part of a search that is about attempts of activities (docs/design/deadlocks.md#attempts-their-calls-and-their-slots).

const (
	// CallsMax bounds the calls of one attempt that a search follows, like the steps of a run.
	CallsMax = 64
	// HoldersMax bounds the holders of the slots for which an attempt waits. Each needs four of WaitsMax.
	HoldersMax = WaitsMax / 4
	// smallSearchMax is the number of parties, those of about 32 slots, up to which each caller completes its search.
	smallSearchMax = 128
)

// ReportPause returns the pause before the next report of a call that has waited for some time.
func ReportPause(waited time.Duration) time.Duration {
	return min(max(waited, time.Second), time.Minute)
}

// Runner runs attempts, in the process or on workers. It ignores those that it does not have.
type Runner interface {
	// WaitOf returns the calls of an attempt's function, or the attempts that hold all slots that it could get.
	// It returns none if the attempt can continue without them.
	WaitOf(attempt msg.Party) []msg.Party
	// RefuseCalls ends the calls of an attempt's function with an error.
	RefuseCalls(attempt msg.Party, err *msg.Error)
}

// AskRunners carries out a probe that has a Runner. It returns the probe that continues its search, or nil.
func AskRunners(b *msg.Probe, runners ...Runner) *msg.Probe {
	if b.Err != nil {
		for _, r := range runners {
			r.RefuseCalls(b.Runner, b.Err)
		}
		return nil
	}
	s, wait := b.Search, waitOfAttempt(b.Runner, runners)
	switch {
	case !isCalling(&wait):
		shareHolders(s, &wait)
	case len(s.Found) == 0 && len(s.Places) > smallSearchMax && compareCallers(wait, s.Waits[0]) < 0:
		return nil // that attempt begins a search, too
	}
	if !AddWait(s, wait) {
		return nil
	}
	return &msg.Probe{To: b.To, Search: s}
}

// shareHolders lets an attempt wait for another one that waits for the same holders. Otherwise the edges of a search
// would grow with the square of the slots.
func shareHolders(s *msg.Search, wait *msg.Wait) {
	first := slices.IndexFunc(s.Waits, func(w msg.Wait) bool { return w.Party.Attempt > 0 && slices.Equal(w.For, wait.For) })
	if len(wait.For) > 1 && first >= 0 && s.Waits[first].Party != wait.Party {
		wait.For = []msg.Party{s.Waits[first].Party}
	}
}

func compareCallers(a, b msg.Wait) int {
	return cmp.Or(b.Party.Ref.Compare(a.Party.Ref), b.Party.Task.Compare(a.Party.Task))
}

// ShowCalls sets the place of each step of a run whose function waits in a call.
func ShowCalls(of msg.Ref, run msg.Index, steps []msg.Pending, runners ...Runner) {
	for n := range steps {
		x := &steps[n]
		if x.Obstacle != msg.ObstacleRuns || x.Task == nil {
			continue
		}
		if w := waitOfAttempt(msg.Party{Ref: of, Task: msg.TaskName{Run: run, Step: x.Step}, Attempt: x.Attempt}, runners); isCalling(&w) {
			x.At = w.For[0].Ref
		}
	}
}

func waitOfAttempt(attempt msg.Party, runners []Runner) msg.Wait {
	wait := msg.Wait{Party: attempt}
	for _, r := range runners {
		wait.For = append(wait.For, r.WaitOf(attempt)...)
	}
	return wait
}

func isCalling(w *msg.Wait) bool { return len(w.For) > 0 && w.For[0].Call != "" }

// BeganAtAttempt reports whether the first wait of a search is that of an attempt. Each deadlock through activities
// has one that begins searches, so other searches need not look at activities.
func BeganAtAttempt(s *msg.Search) bool { return len(s.Waits) > 0 && s.Waits[0].Party.Attempt > 0 }

// Holds reports whether a deadlock needs the permit or the slot of an attempt.
func Holds(found []msg.Wait, attempt msg.Party) bool {
	return slices.ContainsFunc(found, func(w msg.Wait) bool { return w.Party.Run == 0 && slices.Contains(w.For, attempt) })
}

// callerOf returns the attempt of a deadlock whose calls fail, or nil. It prefers a holder, whose next attempt can succeed.
func callerOf(found []msg.Wait) *msg.Wait {
	callers := slices.DeleteFunc(slices.Clone(found), func(w msg.Wait) bool { return !isCalling(&w) })
	if len(callers) == 0 {
		return nil
	}
	slices.SortFunc(callers, compareCallers)
	return &callers[max(slices.IndexFunc(callers, func(w msg.Wait) bool { return Holds(found, w.Party) }), 0)]
}
