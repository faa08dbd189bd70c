package engine

import "iter"

// slotBits is the number of low bits that hold the slot of a run: 16 million runs at once.
// The other 40 bits count the runs. Numbers repeat after four months at 100,000 runs a
// second, when no outcome of the first use can still arrive.
const slotBits = 24

// slotTable holds runs by their numbers. The zero value is empty.
//
// Invariants:
//
//  1. Each run has a new number, so a late outcome never belongs to another run.
//  2. Finding a run takes constant time.
type slotTable[R any] struct {
	slots      []slot[R]
	free       []int
	generation uint64
}

type slot[R any] struct {
	id  uint64 // 0: free
	run R
}

// len returns the number of runs.
func (t *slotTable[R]) len() int { return len(t.slots) - len(t.free) }

// add stores a run and returns its number.
func (t *slotTable[R]) add(run R) (id uint64) {
	if t.generation++; t.generation<<slotBits == 0 {
		t.generation = 1 // number 0 is free
	}
	place := len(t.slots)
	if last := len(t.free) - 1; last >= 0 {
		place, t.free = t.free[last], t.free[:last]
	} else {
		t.slots = append(t.slots, slot[R]{})
	}
	id = t.generation<<slotBits | uint64(place)
	t.slots[place] = slot[R]{id, run}
	return id
}

// get returns the run with a number, or the zero value.
func (t *slotTable[R]) get(id uint64) (run R) {
	if place := int(id & (1<<slotBits - 1)); id > 0 && place < len(t.slots) && t.slots[place].id == id {
		return t.slots[place].run
	}
	return run
}

// remove removes and returns the run with a number, or returns the zero value.
func (t *slotTable[R]) remove(id uint64) (run R) {
	place := int(id & (1<<slotBits - 1))
	if id == 0 || place >= len(t.slots) || t.slots[place].id != id {
		return run
	}
	run, t.slots[place] = t.slots[place].run, slot[R]{}
	t.free = append(t.free, place)
	return run
}

// all yields the runs with their numbers.
func (t *slotTable[R]) all() iter.Seq2[uint64, R] {
	return func(yield func(uint64, R) bool) {
		for _, s := range t.slots {
			if s.id > 0 && !yield(s.id, s.run) {
				return
			}
		}
	}
}
