// Package agenda keeps the planned events of a simulated world.
//
// Invariants:
//
//  1. Events are ordered by time, and then by the order in which they were planned.
package agenda

import "time"

// Event is a function that the world calls at a time.
type Event[O any] struct {
	At    time.Duration // virtual time, since the world began
	order uint64        // in which events at the same time were planned
	Owner O
	Do    func()
}

func (e *Event[O]) before(o *Event[O]) bool {
	return e.At < o.At || e.At == o.At && e.order < o.order
}

// Agenda is a heap of events by time.
type Agenda[O any] struct {
	events []Event[O]
	order  uint64
}

// Plan adds an event.
func (a *Agenda[O]) Plan(at time.Duration, owner O, do func()) {
	a.order++
	a.Put(Event[O]{at, a.order, owner, do})
}

// Put adds an event, which may have been taken before.
func (a *Agenda[O]) Put(e Event[O]) {
	a.events = append(a.events, e)
	for child := len(a.events) - 1; child > 0; {
		parent := (child - 1) / 2
		if !a.events[child].before(&a.events[parent]) {
			return
		}
		a.events[child], a.events[parent] = a.events[parent], a.events[child]
		child = parent
	}
}

// next removes and returns the first event.
func (a *Agenda[O]) next() (first Event[O], ok bool) {
	last := len(a.events) - 1
	if last < 0 {
		return Event[O]{}, false
	}
	first, a.events[0] = a.events[0], a.events[last]
	a.events[last] = Event[O]{}
	a.events = a.events[:last]
	a.sink()
	return first, true
}

// sink moves the first event down to its place in the heap.
func (a *Agenda[O]) sink() {
	for parent := 0; ; {
		child := 2*parent + 1
		if child >= len(a.events) {
			return
		}
		if right := child + 1; right < len(a.events) && a.events[right].before(&a.events[child]) {
			child = right
		}
		if !a.events[child].before(&a.events[parent]) {
			return
		}
		a.events[child], a.events[parent] = a.events[parent], a.events[child]
		parent = child
	}
}

// Choices returns how many events, up to most, are within a time of the first one.
func (a *Agenda[O]) Choices(most int, within time.Duration) (count int) {
	var first []Event[O]
	for count < most && len(a.events) > 0 && (count == 0 || a.events[0].At <= first[0].At+within) {
		e, _ := a.next()
		first = append(first, e)
		count++
	}
	for _, e := range first {
		a.Put(e)
	}
	return count
}

// Take removes and returns the n-th event, from 0.
func (a *Agenda[O]) Take(n int) (Event[O], bool) {
	if n == 0 {
		return a.next()
	}
	var before []Event[O]
	for range n {
		e, _ := a.next()
		before = append(before, e)
	}
	taken, ok := a.next()
	for _, e := range before {
		a.Put(e)
	}
	return taken, ok
}

// All returns the events in any order. The caller must not change them.
func (a *Agenda[O]) All() []Event[O] { return a.events }
