package suspects

import (
	"iter"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file pauses a search until the supervisor has forgotten its crashes (docs/design/crashing-inputs.md#the-pause-under-kubernetes).

// crashesPerPause is the number of crashes in a row between two pauses. The kubelet delays four restarts by 70 s
// together, and the fifth alone by 80 s.
const crashesPerPause = 4

// crashPause holds attempts back while the gate is open for all other work.
type crashPause[R any] struct {
	until    msg.Time // 0: the search is not paused
	attempts []*entry[R]
}

// Pause makes the pausable runs of a new gate wait until a time, if the number of crashes in a row calls for that.
// It reports whether it does. The caller must then submit such runs even while the gate is open.
func (g *Gate[R]) Pause(until msg.Time) bool {
	if g.fresh && g.deaths%crashesPerPause == 0 && until > g.closedAt {
		g.crashPause.until = until
	}
	return g.IsPaused()
}

// IsPaused reports whether a pause has begun and not ended.
func (g *Gate[R]) IsPaused() bool { return g.crashPause.until > 0 }

// Paused yields the runs that wait for the end of the pause. The trials of suspects have their deaths.
func (g *Gate[R]) Paused() iter.Seq[*Run[R]] {
	return func(yield func(*Run[R]) bool) {
		for _, e := range g.crashPause.attempts {
			if !e.withdrawn && !yield(&e.Run) {
				return
			}
		}
	}
}

// resumeAt returns the time at which an open gate ends its pause. A suspect that could not wait may just have closed it.
func (g *Gate[R]) resumeAt() msg.Time { return max(g.crashPause.until, g.openUntil) }

// resume ends the pause, and closes the gate if suspects are left, so that they begin first.
func (g *Gate[R]) resume(now msg.Time) {
	for _, e := range g.crashPause.attempts {
		if e.Trial.Deaths > 0 && !e.withdrawn {
			g.waiting = append(g.waiting, e)
		} else {
			g.held = append(g.held, e)
		}
	}
	g.crashPause = crashPause[R]{}

	g.closedAt = now
	g.quietAt = now
	if len(g.waiting) > 0 {
		g.quietAt = after(now, drainMax)
	}
}
