package explore

import (
	"cmp"
	"fmt"
	"slices"
)

const (
	// localsMax bounds the states of single nodes. Each takes a few kilobytes with its edges.
	localsMax = 100_000
	// inputsMax bounds the way to a state of a node, which is run again for each of its edges.
	inputsMax = 200
	// guessesMax bounds the searches that drop idle messages. The next one keeps all.
	guessesMax = 8
)

// visit is a state that a search has reached.
type visit struct {
	state     string
	edge      *edge // nil for the first state
	parent    int32
	powerLoss bool // all other nodes crash with the edge
}

// search visits the states of a system. It guesses that a message that is idle now stays idle,
// and drops it, which saves most states.
type search struct {
	*graph
	limits  Limits
	ordered bool // states have the order of their events
	check   func(s *state, quiet bool) error
	keep    func(input) bool // reports whether a message is exempt from the guess

	visits    []visit
	seen      map[string]struct{}
	parent    int32 // the visit of now
	now, next state
	buffer    []byte

	quiet    int
	full     bool
	err      error // of the last visit, whose state is next
	errQuiet bool  // err needs the loss of the fragile messages
}

// run searches until the guesses of a search are proved.
func run(g *graph, limits Limits, ordered bool, check func(*state, bool) error) (Result, error) {
	limits.States = cmp.Or(limits.States, StatesDefault)
	kept := map[input]bool{}
	for guesses := 0; ; guesses++ {
		s := &search{graph: g, limits: limits, ordered: ordered, check: check, seen: map[string]struct{}{}}
		s.keep = func(in input) bool { return guesses == guessesMax || kept[in] }
		if s.visitAll(); s.full {
			return s.result()
		}
		wrong := g.wronglyDropped()
		if len(wrong) == 0 {
			return s.result()
		}
		for _, in := range wrong {
			kept[in] = true
		}
	}
}

func (s *search) result() (Result, error) {
	r := Result{States: len(s.visits), Quiet: s.quiet, Writes: s.writes, Ordered: s.ordered}
	if err := s.compareWays(); err != nil {
		s.err = err
		s.gap("a component has hidden state")
	} else if s.err != nil {
		r.Trace = s.trace()
		s.gap("the search ends at the first violation")
	}
	r.Gaps = s.gaps
	return r, s.err
}

func (s *search) ended() bool { return s.err != nil || s.full }

func (s *search) visitAll() {
	s.next = state{locals: slices.Clone(s.locals[:len(s.nodes)]), stops: s.faults.Stops, crashes: s.faults.Crashes, powerLosses: s.faults.PowerLosses}
	for s.add(visit{}); int(s.parent) < len(s.visits) && !s.ended(); s.parent++ {
		s.buffer = append(s.buffer[:0], s.visits[s.parent].state...)
		s.now.decode(s.graph, s.buffer)
		s.expand()
	}
}

// expand tries all that can happen now. Starts go first: a late start is like late messages.
func (s *search) expand() {
	for _, l := range s.now.locals {
		if l.phase == unborn || l.phase == crashed {
			s.try(l, start)
			return
		}
	}
	for i, f := range s.now.flights {
		if in := f.input(); i == 0 || s.now.flights[i-1].input() != in {
			s.try(s.now.locals[s.inputs[in].to-1], in)
		}
	}
	for _, l := range s.now.locals {
		if l.phase == up {
			s.expandNode(l)
		}
	}
}

func (s *search) expandNode(l *local) {
	if s.hasRequest(l) {
		s.try(l, ask)
	}
	for _, t := range l.timers {
		if t.counted && l.fired >= s.limits.Fires {
			s.gap("a timer is set after the limit of fires")
		} else {
			s.try(l, t.input)
		}
	}
	if s.now.stops > 0 {
		s.try(l, stop)
	}
	if s.now.crashes+s.now.powerLosses > 0 {
		s.try(l, crash)
	}
}

// try takes the edges of an input that the budgets of faults allow.
func (s *search) try(l *local, in input) {
	if l.first.len() >= inputsMax {
		s.gap(fmt.Sprintf("a node has new states after %d inputs", inputsMax))
		return
	}
	for _, e := range s.edgesOf(l, in) {
		p := e.to.phase
		if p == up || p == stopped && s.now.stops > 0 || p == crashed && s.now.crashes > 0 {
			s.take(e, false)
		}
		if p == crashed && s.now.powerLosses > 0 {
			s.take(e, true)
		}
	}
}

func (s *search) take(e *edge, powerLoss bool) {
	if s.ended() {
		return
	}
	s.next.set(&s.now)
	s.apply(e)
	switch {
	case powerLoss:
		s.next.powerLosses--
		for _, l := range s.next.locals {
			if l.phase == up {
				s.apply(s.edgesOf(l, crash)[0])
			}
		}
	case e.to.phase == crashed:
		s.next.crashes--
	case e.to.phase == stopped:
		s.next.stops--
	}
	if s.add(visit{edge: e, parent: s.parent, powerLoss: powerLoss}) {
		s.judge(e)
	}
}

// apply changes the next state by an edge.
func (s *search) apply(e *edge) {
	id, flights := e.to.id, s.next.flights
	if s.next.locals[id-1] = e.to; e.bug != nil {
		return
	}
	if s.ordered {
		s.next.order = appendEvents(s.next.order, e)
	}
	if !e.taken {
		e.taken, e.from.taken = true, append(e.from.taken, e.to)
	}
	if i := slices.IndexFunc(flights, func(f flight) bool { return f.input() == e.input }); i >= 0 {
		if flights[i] = flightOf(e.input, spare); s.faults.Repetition == 0 {
			flights = slices.Delete(flights, i, i+1)
		}
	}
	flights = slices.DeleteFunc(flights, func(f flight) bool { return s.inputs[f.input()].to == id && s.drops(f.input()) })
	for _, in := range e.sends {
		if !s.drops(in) {
			flights = append(flights, flightOf(in, due))
		}
	}
	lossy := s.faults.Loss > 0 || s.faults.Cuts > 0
	for i, f := range flights {
		m := &s.inputs[f.input()]
		if f.fate() == due && (lossy || s.next.locals[m.From-1].phase > up || s.next.locals[m.to-1].phase > up) {
			flights[i] = flightOf(f.input(), fragile)
		}
	}
	if slices.Sort(flights); s.faults.Repetition > 0 {
		flights = slices.CompactFunc(flights, func(a, b flight) bool { return a.input() == b.input() })
	}
	s.next.flights = flights
}

// drops reports whether a message is left out of the next state.
func (s *search) drops(in input) bool {
	l := s.next.locals[s.inputs[in].to-1]
	if l.phase != up {
		return l.phase == stopped
	}
	e := s.edgesOf(l, in)[0]
	e.dropped = e.idle && !s.keep(in)
	return e.dropped
}

// add visits the next state, and reports whether it is new.
func (s *search) add(v visit) bool {
	s.buffer = s.next.encode(s.buffer[:0])
	if _, ok := s.seen[string(s.buffer)]; ok {
		return false
	}
	if s.full = len(s.visits) >= s.limits.States; s.full {
		s.gap("the limit of states is reached")
	} else if s.full = len(s.locals) >= localsMax; s.full {
		s.gap(fmt.Sprintf("the single nodes have more than %d states", localsMax))
	} else {
		v.state = string(s.buffer)
		s.seen[v.state], s.visits = struct{}{}, append(s.visits, v)
	}
	return !s.full
}

// judge checks the next state.
func (s *search) judge(e *edge) {
	if e.bug != nil {
		s.err = e.bug
	} else if e.visible || e.input == start {
		s.err = s.check(&s.next, false)
	}
	if s.err == nil && s.next.quiet(s.graph) {
		s.quiet++
		s.err = s.check(&s.next, true)
		s.errQuiet = s.err != nil
	}
}
