package explore

import (
	"encoding/binary"
	"slices"
)

// flight is a message on its way: its input, and its fate in the lowest bits.
type flight uint32

// The fates of messages.
const (
	due     flight = iota // it arrives
	fragile               // it may be lost
	spare                 // it has arrived, and may arrive again

	fateBits = 2
)

func flightOf(in input, fate flight) flight { return flight(in)<<fateBits | fate }
func (f flight) input() input               { return input(f >> fateBits) }
func (f flight) fate() flight               { return f & (1<<fateBits - 1) }

// state is a state of the system.
type state struct {
	locals                      []*local
	flights                     []flight // sorted
	stops, crashes, powerLosses int      // that are left
	order                       []event  // empty unless the search is ordered
}

func (s *state) set(other *state) {
	locals, flights, order := append(s.locals[:0], other.locals...), append(s.flights[:0], other.flights...), append(s.order[:0], other.order...)
	*s = *other
	s.locals, s.flights, s.order = locals, flights, order
}

func (s *state) encode(b []byte) []byte {
	for _, n := range [...]int{s.stops, s.crashes, s.powerLosses, len(s.order)} {
		b = binary.AppendUvarint(b, uint64(n))
	}
	for _, e := range s.order {
		b = binary.AppendUvarint(b, e.number())
	}
	for _, l := range s.locals {
		b = binary.AppendUvarint(b, uint64(l.number))
	}
	var last flight
	for _, f := range s.flights {
		b, last = binary.AppendUvarint(b, uint64(f-last)), f
	}
	return b
}

func (s *state) decode(g *graph, b []byte) {
	next := func() int {
		value, n := binary.Uvarint(b)
		b = b[n:]
		return int(value)
	}
	*s = state{stops: next(), crashes: next(), powerLosses: next(), locals: s.locals[:0], flights: s.flights[:0], order: s.order[:0]}
	for range next() {
		s.order = append(s.order, eventOf(next()))
	}
	for range g.nodes {
		s.locals = append(s.locals, g.locals[next()])
	}
	for last := flight(0); len(b) > 0; s.flights = append(s.flights, last) {
		last += flight(next())
	}
}

// quiet reports whether nothing is pending once all fragile messages are lost. A loss thus needs
// no state of its own: until then, a lost message is like a late one.
func (s *state) quiet(g *graph) bool {
	return !slices.ContainsFunc(s.flights, func(f flight) bool { return f.fate() == due }) &&
		!slices.ContainsFunc(s.locals, func(l *local) bool {
			return l.phase != stopped && (l.phase != up || len(l.timers) > 0 || g.hasRequest(l))
		})
}

func (g *graph) hasRequest(l *local) bool { return l.asked < len(g.nodes[l.id-1].requests) }
