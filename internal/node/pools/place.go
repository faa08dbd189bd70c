package pools

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/fair"
)

// This file keeps the attempts that name a place with the workers of that place (docs/design/workers.md#places). A dispatch looks
// only at the places in which something has changed, so the others cost nothing.

// place has the workers and the attempts of one place in a log group. It exists while it has either.
type place struct {
	group   *Group
	name    string // "pool/place"
	seats   []*seat
	lanes   []*placeLane
	turn    uint64   // see attempt.turn
	moved   msg.Time // when an attempt last ended at one of its workers, or a worker came
	changed bool     // it is in Group.changedPlaces
}

// placeLane has the attempts of one line that name a place.
type placeLane struct {
	place   *place
	line    *line
	waiting fair.Line[*attempt]
	aside   int // attempts that are inherited or rest
	count   int // of all its attempts
}

// unassigned returns the number of attempts that are at no worker.
func (l *placeLane) unassigned() int { return l.waiting.Len() + l.aside }

// placeNamed finds or adds a place.
func (g *Group) placeNamed(name string) *place {
	p := g.places[name]
	if p == nil {
		p = &place{group: g, name: name}
		g.places[name] = p
	}
	return p
}

// laneOf returns the lane of a line, or nil. The place may be nil.
func (p *place) laneOf(l *line) *placeLane {
	if p == nil {
		return nil
	}
	for _, own := range p.lanes {
		if own.line == l {
			return own
		}
	}
	return nil
}

// noteChange lets the next dispatch look at the place, which may be nil.
func (p *place) noteChange() {
	if p != nil && !p.changed {
		p.changed = true
		p.group.changedPlaces = append(p.group.changedPlaces, p)
	}
}

func (p *place) forgetIfUnused() {
	if len(p.seats)+len(p.lanes) == 0 {
		delete(p.group.places, p.name)
	}
}

// joinPlace adds a new attempt to its place, if it names one.
func (a *attempt) joinPlace() {
	if a.run.Task.Place == "" {
		return
	}
	p := a.group.placeNamed(a.run.Task.Place)
	a.placed = p.laneOf(a.line)
	if a.placed == nil {
		a.placed = &placeLane{place: p, line: a.line}
		p.lanes = append(p.lanes, a.placed)
	}
	a.placed.count++
}

// leavePlace removes an ended attempt from its place, if it names one.
func (a *attempt) leavePlace() {
	l := a.placed
	if l == nil {
		return
	}
	l.count--
	if l.count == 0 {
		l.place.lanes = slices.DeleteFunc(l.place.lanes, func(other *placeLane) bool { return other == l })
		l.place.forgetIfUnused()
	}
}

// joinPlace adds a new seat to the place of its worker, if that has one.
func (s *seat) joinPlace() {
	if name := s.peer.Hello.Pool; msg.IsPlace(name) {
		s.place = s.group.placeNamed(name)
		s.place.seats = append(s.place.seats, s)
		s.place.moved = s.group.table.now
	}
}

// leavePlace undoes joinPlace.
func (s *seat) leavePlace() {
	if p := s.place; p != nil {
		p.seats = slices.DeleteFunc(p.seats, func(other *seat) bool { return other == s })
		p.forgetIfUnused()
	}
}

// ownWaiting returns the number of attempts of a line that wait for the worker because of their keys or their place.
func (s *seat) ownWaiting(l *line) int {
	count := l.keyedFor(s.peer)
	if own := s.place.laneOf(l); own != nil {
		count += own.waiting.Len()
	}
	return count
}

// awaited returns the name of the place or else the pool whose workers can run the attempt.
func (a *attempt) awaited() string {
	if a.run.Task.Place != "" {
		return a.run.Task.Place
	}
	return a.line.Pool
}
