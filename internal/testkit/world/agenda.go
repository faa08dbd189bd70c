package world

import "time"

// event is a function that the world calls at a time.
type event struct {
	at    time.Duration // virtual time, since the world began
	order uint64        // in which events at the same time were planned
	owner *life
	do    func()
}

func (e *event) before(o *event) bool {
	return e.at < o.at || e.at == o.at && e.order < o.order
}

// agenda is a heap of the planned events, ordered by time, and then by the order in which
// they were planned.
type agenda struct {
	events []event
	order  uint64
}

// plan adds an event.
func (a *agenda) plan(at time.Duration, owner *life, do func()) {
	a.order++
	a.put(event{at, a.order, owner, do})
}

// put adds an event, which may have been taken before.
func (a *agenda) put(e event) {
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
func (a *agenda) next() (first event, ok bool) {
	last := len(a.events) - 1
	if last < 0 {
		return event{}, false
	}
	first, a.events[0] = a.events[0], a.events[last]
	a.events[last] = event{}
	a.events = a.events[:last]
	a.sink()
	return first, true
}

// sink moves the first event down to its place in the heap.
func (a *agenda) sink() {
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

// choices returns how many events, up to most, are within a time of the first one.
func (a *agenda) choices(most int, within time.Duration) (count int) {
	var first []event
	for count < most && len(a.events) > 0 && (count == 0 || a.events[0].at <= first[0].at+within) {
		e, _ := a.next()
		first = append(first, e)
		count++
	}
	for _, e := range first {
		a.put(e)
	}
	return count
}

// take removes and returns the n-th event, from 0.
func (a *agenda) take(n int) (event, bool) {
	if n == 0 {
		return a.next()
	}
	var before []event
	for range n {
		e, _ := a.next()
		before = append(before, e)
	}
	taken, ok := a.next()
	for _, e := range before {
		a.put(e)
	}
	return taken, ok
}

// all returns the events in any order. The caller must not change them.
func (a *agenda) all() []event { return a.events }
