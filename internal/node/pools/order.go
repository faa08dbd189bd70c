package pools

import (
	"cmp"
	"slices"

	"github.com/holdfast-io/holdfast/internal/node/fair"
)

// This file chooses the attempt for a free slot (docs/design/workers.md#the-line-for-slots). Each line orders its own attempts. Among the
// lines of a pool, those with permits take turns with each other and with all work without a queue, in which
// the oldest attempt is first. A line passes while its queue has a higher priority in another one. Each place
// has a turn of its own, so a busy place costs no other one a slot.

// dispatch assigns attempts to the workers with the most room, and asks for more room.
func (g *Group) dispatch() {
	for a, to := g.next(); a != nil; a, to = g.next() {
		g.table.order++
		*a.turn() = g.table.order
		a.waitsIn().Take(&a.link)
		to.assign(a)
	}
	g.askForRoom()
}

// askForRoom calls seat.ask wherever its result may have changed, in the order of the seats.
func (g *Group) askForRoom() {
	if g.sharing > 0 && g.noteBacklogs() {
		g.planAllAsks()
	}

	slices.SortFunc(g.toAsk, func(a, b *seat) int { return cmp.Compare(a.number, b.number) })
	for _, s := range g.toAsk {
		s.planned = false
		s.ask()
	}
	clear(g.toAsk)
	g.toAsk = g.toAsk[:0]
}

// backlog is all that seat.ask reads of the attempts of a line that any worker may run.
type backlog struct {
	count        int // at most Group.slotsMax, because no worker is asked for more than its slots
	hasPlain     bool
	hasPermitted bool
	best         Rank
}

// noteBacklogs updates the backlog of each line, and reports whether one has changed. None does while
// attempts find a slot at once, or join a long line.
func (g *Group) noteBacklogs() (changed bool) {
	for n := range g.lines {
		l := &g.lines[n]
		plain, permitted := l.waiting.Fronts()
		now := backlog{count: min(l.waiting.Len(), g.slotsMax), hasPlain: plain != nil, hasPermitted: permitted != nil}
		if now.hasPermitted {
			now.best = l.waiting.Best().rank()
		}
		changed = changed || now != l.asked
		l.asked = now
	}
	return changed
}

func (g *Group) planAllAsks() {
	for _, s := range g.seats {
		s.planAsk()
	}
}

// next returns the attempt for a free slot with its seat, or nil.
func (g *Group) next() (next *attempt, to *seat) {
	consider := func(a *attempt) {
		if a == nil || g.holdsBack(a) {
			return
		}
		if next != nil && cmp.Or(cmp.Compare(*a.turn(), *next.turn()), cmp.Compare(a.order, next.order)) > 0 {
			return
		}
		if s := g.choose(a); s != nil && !g.isOutranked(a) {
			next, to = a, s
		}
	}

	for n := range g.lines {
		consider(g.lines[n].waiting.First())
		for _, own := range g.lines[n].lanes {
			consider(own.waiting.First())
		}
	}

	// Places do not compete with each other. So it is enough to look at that of the chosen seat, or else at any one.
	if to != nil && to.place != nil {
		for _, own := range to.place.lanes {
			consider(own.waiting.First())
		}
	}
	for next == nil && len(g.changedPlaces) > 0 {
		for _, own := range g.changedPlaces[len(g.changedPlaces)-1].lanes {
			consider(own.waiting.First())
		}
		if next == nil {
			g.settleLastPlace()
		}
	}
	return next, to
}

// settleLastPlace removes the last of the changed places, none of whose attempts has a seat.
func (g *Group) settleLastPlace() {
	last := len(g.changedPlaces) - 1
	p := g.changedPlaces[last]
	g.changedPlaces = slices.Delete(g.changedPlaces, last, last+1)
	p.changed = false
	for _, s := range p.seats {
		s.planAsk()
	}
}

// holdsBack reports whether an attempt waits although a slot may be free.
func (g *Group) holdsBack(a *attempt) bool {
	return (g.gathers && a.run.Ticket != nil) || (g.table.stopping && a.run.Task.Once != 0)
}

// turn returns the Table.order of the last assignment to the work that has its turns together with the attempt.
func (a *attempt) turn() *uint64 {
	switch {
	case a.placed != nil:
		return &a.placed.place.turn
	case fair.Queue(a.run) == "":
		return a.line.plainTurn
	}
	return &a.line.turn
}

// rank returns the rank of the attempt.
func (a *attempt) rank() Rank {
	if t := a.run.Ticket; t != nil {
		return Rank{t.Queue, t.Priority}
	}
	return Rank{}
}

// isOutranked reports whether an attempt of the same queue and pool has a higher priority, and a seat.
func (g *Group) isOutranked(a *attempt) bool {
	if a.run.Ticket == nil {
		return false
	}
	for n := range g.lines {
		if o := g.lines[n].waiting.Best(); o != nil && o.line.Pool == a.line.Pool && o.rank().precedes(a.rank()) && g.choose(o) != nil {
			return true
		}
	}
	return false
}

// ranks returns the highest rank of each queue among the attempts that wait for the worker, or nil if none of
// them has a permit.
func (s *seat) ranks() (list []Rank) {
	hasPlain := false
	for n := range s.group.lines {
		waiting := &s.group.lines[n].waiting
		own := s.ownWaiting(&s.group.lines[n])
		if waiting.Len()+own == 0 || s.roomFor(n) <= 0 {
			continue
		}
		plain, permitted := waiting.Fronts()
		hasPlain = hasPlain || plain != nil || own > 0
		if permitted == nil {
			continue
		}

		best := waiting.Best().rank()
		switch at := slices.IndexFunc(list, func(r Rank) bool { return r.Queue == best.Queue }); {
		case at < 0:
			list = append(list, best)
		case best.precedes(list[at]):
			list[at] = best
		}
	}

	if hasPlain && list != nil {
		list = append(list, Rank{})
	}
	return list
}

// choose returns the seat with room for an attempt whose worker is the least busy, or nil.
func (g *Group) choose(a *attempt) (best *seat) {
	consider := func(s *seat) {
		if s != nil && s.hasSlot() && s.roomFor(a.index) > 0 && (best == nil || s.precedes(best)) {
			best = s
		}
	}

	switch {
	case a.placed != nil:
		for _, s := range a.placed.place.seats {
			consider(s)
		}
	case a.lane == nil:
		return a.line.vacant.best(a.index, 0, nil)
	case a.lane.peer != nil:
		consider(g.seatOf(a.lane.peer))
	}
	return best
}

// compare orders workers by the part of their slots that is in use, and then by their last task.
func (p *Peer) compare(o *Peer) int {
	return cmp.Or(cmp.Compare(p.running*int(o.Hello.Slots), o.running*int(p.Hello.Slots)), cmp.Compare(p.assigned, o.assigned))
}
