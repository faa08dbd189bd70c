package pools

import (
	"cmp"
	"container/heap"
	"slices"
)

// This file finds the least busy worker with room, without a look at the others. A pool with a place for each
// machine can have thousands of workers.

// vacancies is a heap of the seats with room, the least busy one first. The lines of a pool share one. A line
// with a Concurrency has its own, because a seat with free slots often has no room for it.
type vacancies []*vacancy

// vacancy is the entry of a seat in one heap.
type vacancy struct {
	seat    *seat
	in      *vacancies
	index   int  // of a line of the heap
	limited bool // that line has a Concurrency
	at      int  // in the heap; -1: the seat has no room
}

// Len implements heap.Interface.
func (v *vacancies) Len() int { return len(*v) }

// Less implements heap.Interface.
func (v *vacancies) Less(i, j int) bool { return (*v)[i].seat.precedes((*v)[j].seat) }

// Swap implements heap.Interface.
func (v *vacancies) Swap(i, j int) {
	all := *v
	all[i], all[j] = all[j], all[i]
	all[i].at, all[j].at = i, j
}

// Push implements heap.Interface.
func (v *vacancies) Push(entry any) {
	added := entry.(*vacancy)
	added.at = len(*v)
	*v = append(*v, added)
}

// Pop implements heap.Interface.
func (v *vacancies) Pop() any {
	at := len(*v) - 1
	last := (*v)[at]
	last.at = -1
	*v = slices.Delete(*v, at, at+1)
	return last
}

// best returns the least busy seat with room for a line, among found and the part of the heap that begins at a position.
func (v *vacancies) best(index, at int, found *seat) *seat {
	if at >= len(*v) {
		return found
	}
	switch s := (*v)[at].seat; {
	case found != nil && found.precedes(s):
		return found
	case s.roomFor(index) > 0:
		return s
	}
	return v.best(index, 2*at+2, v.best(index, 2*at+1, found))
}

// precedes reports whether a seat is less busy than another one. The earlier seat wins a tie.
func (s *seat) precedes(o *seat) bool {
	return cmp.Or(s.peer.compare(o.peer), cmp.Compare(s.number, o.number)) < 0
}

// hasSlot reports whether the worker takes another attempt of the group.
func (s *seat) hasSlot() bool {
	return !s.peer.draining && s.running < int(s.room.Slots) && len(s.held)-s.running < keptMax
}

// addVacancy lets a new seat enter the heap of a line that its worker serves.
func (s *seat) addVacancy(index int) {
	l := &s.group.lines[index]
	if !slices.ContainsFunc(s.vacancies, func(v *vacancy) bool { return v.in == l.vacant }) {
		s.vacancies = append(s.vacancies, &vacancy{seat: s, in: l.vacant, index: index, limited: l.Concurrency > 0, at: -1})
	}
}

// noteChange follows each change of the room of a seat, or of its attempts.
func (s *seat) noteChange() {
	for _, v := range s.vacancies {
		switch hasRoom := s.hasSlot() && (!v.limited || s.roomFor(v.index) > 0); {
		case hasRoom && v.at < 0:
			heap.Push(v.in, v)
		case !hasRoom && v.at >= 0:
			heap.Remove(v.in, v.at)
		}
	}
	s.place.noteChange()
	s.planAsk()
}

// addLoad changes the number of the worker's attempts, and its position in the heaps of all log groups.
func (p *Peer) addLoad(attempts int) {
	p.running += attempts
	for _, s := range p.seats {
		for _, v := range s.vacancies {
			if v.at >= 0 {
				heap.Fix(v.in, v.at)
			}
		}
	}
}
