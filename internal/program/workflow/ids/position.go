package ids

import "github.com/holdfast-io/holdfast/internal/msg"

// This file names the places at which strands draw values. After a restart, kept results are ready at once, so strands
// take their turns in another order. A place depends only on what its own strand has done, and finds its values again.

// Position is how far a strand has come.
type Position struct {
	place  uint64  // a hash of its origin and of its steps
	chosen uint64  // the sum of the places of the futures that it has selected since its last step
	values *placed // nil until it draws
}

// placed is the part of a position that concerns drawn values.
type placed struct {
	place  uint64              // of the last value
	counts [msg.DrawKey]uint64 // of the values at that place
	unused []uint64            // places with values that no effect of the strand has followed
}

// The ways from one place to another. Journals depend on the numbers, so they must not change.
const (
	byStep = iota + 1
	bySpawn
	byChoice
	byUndo
)

// placeAfter returns the place to which a way leads. It is never 0.
func placeAfter(place, way uint64) uint64 { return scramble(scramble(place)+way) | 1 }

func (p *Position) advance() { p.place, p.chosen = placeAfter(p.place, byStep), 0 }

// Root returns the position of a strand that no other one has started. Others is the number of the run's strands.
func Root(others int) Position { return Position{place: placeAfter(uint64(others), bySpawn)} }

// OfUndo returns the position at which a compensation begins.
func OfUndo(undo msg.Undo) Position { return Position{place: placeAfter(uint64(undo.Number), byUndo)} }

// Place returns the present place, which is never 0.
func (p *Position) Place() uint64 { return p.place }

// Branch returns the position of a strand that the one at p starts. The new strand may use the last values of that one.
func (s *Source) Branch(p *Position) Position {
	s.branched = true
	child := Position{place: placeAfter(p.place, bySpawn)}
	if v := p.values; v != nil && len(v.unused) > 0 {
		child.values = &placed{unused: []uint64{v.unused[len(v.unused)-1]}}
	}
	p.advance()
	return child
}

// Choose moves to a place that follows from that of a selected future, so that values stay with that future in any order of results.
func (p *Position) Choose(place uint64) {
	p.chosen += place
	p.place = placeAfter(p.chosen, byChoice)
}

// NextDraw returns the draw of the strand's next value, without the value. Undos is the number of registered compensations.
func (p *Position) NextDraw(kind msg.DrawKind, undos int) msg.Draw {
	if kind == msg.DrawKey {
		return msg.Draw{Kind: kind, Count: 1}
	}
	return msg.Draw{Kind: kind, Count: 1, Place: p.place, Offset: p.count(kind), Undos: uint32(undos)}
}

// count returns the offset of a new value at the present place.
func (p *Position) count(kind msg.DrawKind) uint64 {
	if p.values == nil {
		p.values = new(placed)
	}
	v := p.values
	if v.place != p.place {
		*v = placed{place: p.place, unused: append(v.unused, p.place)}
	}
	v.counts[kind]++
	return v.counts[kind] - 1
}

// PassStep moves a strand past a step. Locks do not count, since a run may take one again at any wait.
// With several strands, the journal has to tell which values an effect follows, so PassStep returns their places.
// The list is valid until the strand's next draw.
func (s *Source) PassStep(p *Position, kind msg.StepKind) (used []uint64) {
	if kind == msg.StepPatch || kind == msg.StepLock {
		return nil
	}
	p.advance()
	if p.values == nil || !kind.HasEffect() {
		return nil
	}
	if s.branched {
		used = p.values.unused
	}
	p.values.unused = p.values.unused[:0]
	return used
}
