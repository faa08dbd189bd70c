package pools

import (
	"maps"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/deadlock"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/node/fair"
)

// This file shows the search for deadlocks why attempts wait: for slots, or in the requests of their functions. A
// log group does not know the holders in other groups, so a full worker lists them. The list may be stale, because
// the search checks each holder at its owner (docs/design/deadlocks.md#attempts-their-calls-and-their-slots).

const (
	// growthLeases is the wait for a slot after which no further worker is expected: a minute by default.
	growthLeases = 6
	// listPause is the least time between two lists of a worker's callers.
	listPause = 500 * time.Millisecond
)

var _ deadlock.Runner = (*Group)(nil)

// Caller is an attempt whose function waits in calls.
type Caller struct {
	Attempt  msg.Party
	Activity string
}

// Fields implements codec.Noun.
func (c *Caller) Fields(v *codec.Visitor) {
	v.Sub(1, codec.Party(&c.Attempt))
	v.Text(2, &c.Activity)
}

// ReportCalls passes on the calls in which the function of a job waits.
func (w *Worker) ReportCalls(j *Job, calls msg.Calls) {
	j.calling = len(calls) > 0
	w.send(j.group, &Progress{Token: j.Token, Calling: true, Calls: calls})
	if j.calling && !w.listing && (w.running >= w.config.Slots || w.limits[j.Task.Task.Activity].isFull()) {
		w.listing = true
		w.timers.Arm(w.now.Add(listPause), (*Worker).listCallers)
	}
}

func (j *Job) isCalling() bool { return j.calling && !j.stopped && !j.state.Ended }

// listCallers sends the jobs that wait in calls to all owners.
func (w *Worker) listCallers() {
	w.listing = false
	var callers []Caller
	for _, token := range slices.Sorted(maps.Keys(w.jobs)) {
		if j := w.jobs[token]; j.isCalling() {
			callers = append(callers, Caller{j.Run(0).Party(), j.Task.Task.Activity})
		}
	}
	if len(callers) == 0 || len(callers) > deadlock.HoldersMax {
		return
	}
	for n := range w.owners {
		room := w.owners[n].told
		room.Callers = callers
		w.send(uint16(n), &room)
	}
}

// noteCalls keeps the calls of an attempt, and passes them on to begin a search.
func (h *holding) noteCalls(calls msg.Calls) {
	h.calls = calls
	if a := h.attempt; a != nil && !a.silent {
		o := a.outcome()
		o.Calls = &calls
		a.group.Heartbeat(a.run.Partition, o)
	}
}

// attemptOf returns the attempt that a party is, or nil.
func (g *Group) attemptOf(party msg.Party) *attempt {
	if a := g.byTask[party.TaskID()]; a != nil && a.run.Task.Attempt == party.Attempt {
		return a
	}
	return nil
}

// WaitOf implements deadlock.Runner.
func (g *Group) WaitOf(attempt msg.Party) []msg.Party {
	switch a := g.attemptOf(attempt); {
	case a == nil:
	case a.stage == stageHeld && a.at.seat.current:
		return a.at.calls
	case a.stage == stageWaiting && g.hasWaitedForGrowth(a.waitsIn()):
		return g.holdersFor(a)
	}
	return nil
}

// hasWaitedForGrowth reports whether a pool has had the time to get more workers for a line.
func (g *Group) hasWaitedForGrowth(waiting *fair.Line[*attempt]) bool {
	plain, permitted := waiting.Fronts()
	return g.complete && slices.ContainsFunc([]*attempt{plain, permitted}, func(a *attempt) bool {
		return a != nil && g.table.now+g.offset >= fair.Since(a.run).Add(growthLeases*g.table.config.Lease)
	})
}

// holdersFor returns the attempts that hold the slots for a waiting one, or nil unless all of them wait in calls.
func (g *Group) holdersFor(a *attempt) (holders []msg.Party) {
	l := a.line
	for _, p := range g.table.peers {
		if !p.serves(l.Activity) || !a.accepts(p) {
			continue
		}
		s := g.seatOf(p)
		if s == nil || !s.current || p.draining {
			return nil
		}

		// If callers fill the Concurrency of the activity, the attempt waits for those.
		// Otherwise it waits for callers only if they fill all slots.
		callers := slices.DeleteFunc(slices.Clone(s.callers), func(c Caller) bool { return c.Activity != l.Name })
		if l.Concurrency == 0 || len(callers) < l.Concurrency {
			callers = s.callers
			if len(callers) < int(p.Hello.Slots) {
				return nil
			}
		}

		for _, c := range callers {
			if slices.Contains(holders, c.Attempt) || len(holders) == deadlock.HoldersMax { // a repeated attempt has left one of its workers
				return nil
			}
			holders = append(holders, c.Attempt)
		}
	}
	return holders
}

// RefuseCalls implements deadlock.Runner.
func (g *Group) RefuseCalls(attempt msg.Party, err *msg.Error) {
	if a := g.attemptOf(attempt); a != nil && a.stage == stageHeld && len(a.at.calls) > 0 {
		a.at.calls = nil
		a.at.seat.send(&Progress{Token: a.token, Calling: true, Err: err})
	}
}
