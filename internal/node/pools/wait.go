package pools

import (
	"maps"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/node/fair"
)

// This file shows operators why attempts wait. It changes nothing.

// stallAfter is the time without the end of an attempt after which a line has stalled. A deployment of workers,
// or the start of a pool from zero, takes less.
const stallAfter = time.Minute

// Explain corrects the pending steps of a run. The engine takes each attempt that it has asked for as
// running, also one that is at no worker that the node can reach.
func (g *Group) Explain(of msg.Ref, run msg.Index, steps []msg.Pending) {
	holders := map[*fair.Line[*attempt]][]msg.LockHolder{}
	for n := range steps {
		x := &steps[n]
		a := g.byTask[msg.TaskID{Target: of, Name: msg.TaskName{Run: run, Step: x.Step}}]
		switch {
		case a == nil || x.Obstacle != msg.ObstacleRuns || x.Task == nil:
		case a.at != nil && a.at.seat.current:
			x.Began = a.at.since + g.offset
		default:
			x.Obstacle, x.Reason = msg.ObstacleWorker, a.awaited()
			if _, known := holders[a.waitsIn()]; !known {
				holders[a.waitsIn()] = g.oldestHolder(a)
			}
			if a.stage == stageWaiting {
				x.Holders = holders[a.waitsIn()]
			}
		}
	}
}

// oldestHolder returns the run or entity in the group whose attempt has had a slot of an attempt's pool for longest, or nil.
func (g *Group) oldestHolder(a *attempt) []msg.LockHolder {
	var pool answer.Pool
	for _, s := range g.seats {
		switch {
		case s.byLine[a.index] < 0, !a.accepts(s.peer):
		case s.roomFor(a.index) == 0: // only an attempt of the same activity makes room
			s.addHolders(&pool, a.line)
		default:
			s.addHolders(&pool, nil)
		}
	}
	if len(pool.Holders) == 0 {
		return nil
	}
	h := pool.Holders[0]
	return []msg.LockHolder{{Holder: msg.Holder{Workflow: msg.Ref{Kind: h.Kind, Key: h.Key}, Run: msg.Index(h.Run)}, Since: msg.TimeOf(h.Since)}}
}

// addWaits adds the attempts that wait in a line to their pool.
func (g *Group) addWaits(l *line, to *answer.Pool) {
	own := answer.Pool{Waiting: l.unassigned()}
	plain, permitted := l.waiting.Fronts()
	fronts := []*attempt{plain, permitted}
	for _, keyed := range l.lanes {
		fronts = append(fronts, keyed.waiting.First())
	}
	for _, a := range fronts {
		if a != nil {
			AddWaits(to, &answer.Pool{Oldest: fair.Since(a.run).Std()})
		}
	}
	if own.Waiting > 0 && g.table.now >= l.moved.Add(stallAfter) {
		own.Stalled = []string{l.Name}
	}
	AddWaits(to, &own)
}

// addHolders adds the attempts that have had a worker's slots for longest to its pool: those of a line, or all if that is nil.
func (s *seat) addHolders(to *answer.Pool, of *line) {
	var all []answer.SlotHolder
	for _, token := range slices.Sorted(maps.Keys(s.held)) {
		if h := s.held[token]; h.attempt != nil && !h.ended && (of == nil || h.attempt.line == of) {
			r := h.attempt.run
			all = append(all, answer.SlotHolder{Kind: r.Target.Kind, Key: r.Target.Key, Run: uint64(r.Task.Run), Step: uint64(r.Task.Step),
				Activity: r.Task.Activity, Worker: s.peer.Hello.Session, Since: (h.since + s.group.offset).Std()})
		}
	}
	AddWaits(to, &answer.Pool{Holders: all})
}

// AddWaits adds the waiting attempts and the holders of a part of a pool to the whole.
func AddWaits(to, part *answer.Pool) {
	to.Waiting += part.Waiting
	to.WaitingForPlaces += part.WaitingForPlaces
	to.Oldest = older(to.Oldest, part.Oldest)
	to.Stalled = union(to.Stalled, part.Stalled)
	to.Holders = append(to.Holders, part.Holders...)
	sorting.Slice(to.Holders, func(a, b answer.SlotHolder) int { return a.Since.Compare(b.Since) })
	to.Holders = to.Holders[:min(len(to.Holders), answer.SlotHoldersMax)]
}

// older returns the earlier of two times, of which a zero one does not count.
func older(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}

// union adds names to a sorted list without duplicates.
func union(list, names []string) []string {
	list = append(list, names...)
	slices.Sort(list)
	return slices.Compact(list)
}
