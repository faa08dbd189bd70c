package workflow

import "github.com/holdfast-io/holdfast/internal/msg"

// This file names the places at which strands draw values. After a restart, kept results are ready at once, so strands
// take their turns in another order. A place depends only on what its own strand has done, and finds its values again.

// position is how far a coroutine has come.
type position struct {
	place  uint64  // a hash of its origin and of its steps
	chosen uint64  // the sum of the places of the futures that it has selected since its last step
	values *placed // nil until it draws
}

// placed is the part of a position that concerns drawn values.
type placed struct {
	place  uint64              // of the last value
	counts [msg.DrawKey]uint64 // of the values at that place
	unused []uint64            // places with values that no effect of the coroutine has followed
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

func (p *position) advance() { p.place, p.chosen = placeAfter(p.place, byStep), 0 }

// branch returns the position of a new coroutine, which may use the last values of this one.
func (p *position) branch() position {
	child := position{place: placeAfter(p.place, bySpawn)}
	if v := p.values; v != nil && len(v.unused) > 0 {
		child.values = &placed{unused: []uint64{v.unused[len(v.unused)-1]}}
	}
	p.advance()
	return child
}

// choose moves to a place that follows from a selected future, so that values stay with that future in any order of results.
func (p *position) choose(f *Future) {
	if f.place != 0 {
		p.chosen += f.place
		p.place = placeAfter(p.chosen, byChoice)
		f.place = 0 // a second choice must not lead to the same place
	}
}

// count returns the offset of a new value at the present place.
func (p *position) count(kind msg.DrawKind) uint64 {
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

// passStep moves the current coroutine past a step. Locks do not count, since a run may take one again at any wait.
// With several strands, the journal has to tell which values an effect follows.
func (r *run) passStep(kind msg.StepKind) {
	if kind == msg.StepPatch || kind == msg.StepLock {
		return
	}
	c := r.current
	c.advance()
	if c.values == nil || !kind.HasEffect() {
		return
	}
	if r.branched && !r.cursor.Replaying() {
		for _, place := range c.values.unused {
			r.writer.AddDraws(msg.Draw{Step: r.cursor.Steps() - 1, Place: place})
		}
	}
	c.values.unused = c.values.unused[:0]
}
