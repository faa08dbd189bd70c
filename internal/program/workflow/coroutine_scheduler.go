package workflow

import (
	"cmp"
	"iter"
	"slices"
	"sync"

	"github.com/holdfast-io/holdfast/internal/base/census"
	"github.com/holdfast-io/holdfast/internal/program/workflow/ids"
)

// This file decides which coroutine of a run is next, and keeps the goroutines on which coroutines run.

// scheduler has the coroutines of a run, and decides which one runs next: they take turns in the order of their
// creation. This order is stored format, because it numbers the steps.
type scheduler struct {
	stacks     *stacks
	label      *census.Label // of its kind
	coroutines []*coroutine
	current    *coroutine // the one that runs, or nil
	ready      int        // the number of coroutines with a reason to resume
	begun      int        // the number of coroutines with a stack
	place      int        // the index at which runNext goes on
	suspended  bool       // the coroutine at place has ended the turn
	dead       bool       // the run was discarded
}

// spawn adds a coroutine. It starts when those before it wait.
func (s *scheduler) spawn(body func()) *coroutine {
	c := s.add(body)
	c.wake()
	return c
}

// spawnFirst adds a coroutine that runs before all others, even before one that has ended the last entry.
func (s *scheduler) spawnFirst(body func()) {
	c, place := s.spawn(body), 0
	if s.suspended {
		place = s.place
	}
	copy(s.coroutines[place+1:], s.coroutines[place:])
	s.coroutines[place] = c
}

// runNow runs a new coroutine at once, while no other one runs.
func (s *scheduler) runNow(body func()) *coroutine {
	c := s.add(body)
	c.resume()
	return c
}

func (s *scheduler) add(body func()) *coroutine {
	c := &coroutine{scheduler: s, body: body, position: ids.Root(len(s.coroutines))}
	s.coroutines = append(s.coroutines, c)
	return c
}

// begin lets an entry begin with the first coroutine, or with the one that has ended the last entry.
func (s *scheduler) begin() {
	if !s.suspended {
		s.place = 0
	}
	s.suspended = false
}

// runNext runs the next ready coroutine until it waits, and returns it. It returns nil if all of them wait.
func (s *scheduler) runNext() *coroutine {
	if s.ready == 0 {
		s.place = 0
		return nil
	}

	// Search in the order of creation, from the present place on. One coroutine is ready, so the loop ends.
	for ; ; s.place++ {
		if s.place >= len(s.coroutines) {
			s.place = 0
		}
		if s.coroutines[s.place].ready {
			break
		}
	}

	c := s.coroutines[s.place]
	c.ready = false
	s.ready--
	if !c.frozen && (!c.exits || !c.held) {
		c.resume()
	}
	if !s.suspended {
		s.place++
	}
	return c
}

// suspend blocks the current coroutine until the next entry, in which it runs first.
func (s *scheduler) suspend() {
	s.suspended = true
	s.current.wake()
	s.current.block()
}

// wakeAll lets each coroutine check the reason for its wait again.
func (s *scheduler) wakeAll() { wakeAll(s.coroutines) }

// discard makes each coroutine exit when it is resumed. It reports whether this is the first call.
func (s *scheduler) discard() bool {
	first := !s.dead
	s.dead = true
	return first
}

// unwind ends all coroutines after discard. It returns when their deferred user code has returned.
func (s *scheduler) unwind() {
	for _, c := range s.coroutines {
		c.unwind()
	}
}

// others returns the number of coroutines, apart from the current one, that can still run.
func (s *scheduler) others() (count int) {
	for _, c := range s.coroutines {
		if c != s.current && !c.done && !c.held && !c.frozen {
			count++
		}
	}
	return count
}

// haltOthers lets no other coroutine start a further step.
func (s *scheduler) haltOthers() {
	for _, c := range s.coroutines {
		c.halts = c != s.current
	}
}

// haltStrands is haltOthers, but lets postponed starts happen.
func (s *scheduler) haltStrands() {
	for _, c := range s.coroutines {
		c.halts = c.halts || (c != s.current && !c.postponed)
	}
}

// freezeStrands lets no other coroutine run again, except those of postponed starts.
func (s *scheduler) freezeStrands() {
	for _, c := range s.coroutines {
		if c == s.current || c.postponed {
			continue
		}
		for _, f := range c.waits {
			f.removeWaiter(c)
		}
		c.frozen, c.waits = true, nil
	}
}

// forgetDone drops coroutines that have ended.
func (s *scheduler) forgetDone() {
	kept := s.coroutines[:0]
	for _, c := range s.coroutines {
		if !c.done {
			kept = append(kept, c)
		}
	}
	clear(s.coroutines[len(kept):])
	s.coroutines = kept
}

func (s *scheduler) started() bool {
	for _, c := range s.coroutines {
		if c.stack != nil {
			return true
		}
	}
	return false
}

// waitsForSomething reports whether an event from outside can make the run continue. A
// run that has not started waits for its start.
func (s *scheduler) waitsForSomething() bool {
	for _, c := range s.coroutines {
		for _, f := range c.waits {
			if f.external() {
				return true
			}
		}
	}
	return len(s.coroutines) == 0
}

// waiting returns the source lines where the coroutines wait.
func (s *scheduler) waiting() (places []string) {
	for _, c := range s.coroutines {
		if c.held || c.stack == nil {
			continue
		}
		c.inspect = true
		c.resume()
		places = append(places, c.where)
	}
	return places
}

// postponedRequests returns the futures of the requests that have waited for a key, and have not ended.
func (s *scheduler) postponedRequests() (futures []*Future) {
	for _, c := range s.coroutines {
		if c.postponed && !c.done {
			futures = append(futures, c.result)
		}
	}
	return futures
}

// awaitedConditions returns the futures of the conditions for which strands wait, in order.
func (s *scheduler) awaitedConditions() (awaited []*Future) {
	for _, c := range s.coroutines {
		for _, f := range c.waits {
			if f.condition != nil && !f.done {
				awaited = append(awaited, f)
			}
		}
	}
	slices.SortFunc(awaited, func(a, b *Future) int { return cmp.Compare(a.condition.number, b.condition.number) })
	return slices.Compact(awaited)
}

// stack is a goroutine that runs coroutines, one after the other. A new one would have to grow
// for each run.
type stack struct {
	coroutine *coroutine // nil: it is idle
	next      func() (returned, alive bool)
	yield     func(returned bool) bool
	stop      func()
}

// serve runs coroutines until one of them breaks, or the stack is stopped.
func (s *stack) serve(yield func(bool) bool) {
	s.yield = yield
	for {
		s.coroutine.scheduler.label.Run(s.coroutine.main)
		if s.coroutine.held || !yield(true) {
			return
		}
	}
}

// idleStacksMax bounds the idle stacks: 2 MiB at coroutineBytes each.
const idleStacksMax = 256

// stacks keeps the stacks whose coroutines have returned. It is safe for concurrent use.
type stacks struct {
	mu   sync.Mutex
	idle []*stack
}

// take returns a stack that starts a coroutine at its next call.
func (p *stacks) take(c *coroutine) *stack {
	s := p.popAbove(0)
	if s == nil {
		s = new(stack)
		s.next, s.stop = iter.Pull(s.serve)
	}
	s.coroutine = c
	return s
}

// put keeps a stack whose coroutine has returned, if there is room.
func (p *stacks) put(s *stack) {
	s.coroutine = nil
	p.mu.Lock()
	p.idle = append(p.idle, s)
	p.mu.Unlock()
	p.trim(idleStacksMax)
}

// trim ends all idle stacks but a number.
func (p *stacks) trim(keep int) {
	for s := p.popAbove(keep); s != nil; s = p.popAbove(keep) {
		s.stop()
	}
}

// popAbove removes and returns an idle stack if there are more than a number, and otherwise nil.
func (p *stacks) popAbove(keep int) (s *stack) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if last := len(p.idle) - 1; last >= keep {
		s = p.idle[last]
		p.idle[last] = nil
		p.idle = p.idle[:last]
	}
	return s
}
