package workflow

import (
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file records the values that a run with a seed draws: ids, random numbers and keys. A segment is the part of an
// entry between two steps that are no patches. Code that is executed again gets the values of its segment in their
// order. It may leave out all of them, or draw in a segment that has none. After any other change a call could get
// the value of another one, so the run is parked. See docs/adr/0118-ids-are-recorded.md.

// drawing is the part of a run that concerns its draws. Runs without draws, signals and promises have none.
type drawing struct {
	recorded []msg.Draw // of the executed entry, without the values that the code has taken
	offered  []msg.Draw // see msg.Restart
	hearing  []input    // see hear
	selects  bool       // a wait for a signal or a promise could have ended in another way
	exposure exposure
	streams  [msg.DrawKey + 1]stream
	shifted  *Mismatch // the first place at which a value may have gone to another call
}

// stream counts the values of one kind.
type stream struct {
	next  uint64          // the number of the next new value
	seed  msg.Fingerprint // of new values
	heard uint32          // the run's checksum in seed

	// Of the executed segment.
	taken uint64 // recorded values
	extra uint64 // other values

	// Of the journal so far.
	added   uint64 // values in segments without any
	noted   uint64 // the last value of added in the journal
	removed bool   // the code has left out the values of a segment
}

// drawn is a value, from which an id or a number follows.
type drawn struct {
	seed   msg.Fingerprint
	number uint64
}

func (r *run) drawing() *drawing {
	if r.draws == nil {
		r.draws = new(drawing)
	}
	return r.draws
}

// draw returns the next value of a kind. The caller has called stopAtCut.
func (r *run) draw(kind msg.DrawKind) drawn {
	d := r.drawing()
	one := msg.Draw{Kind: kind, Count: 1}
	if kind != msg.DrawKey {
		one.Place, one.Offset, one.Undos = r.current.place, r.current.count(kind), uint32(len(r.undos))
	}
	for r.cursor.Replaying() {
		end := r.cursor.SegmentEnd()
		if value, ok := d.take(kind, end); ok {
			return value
		}
		if r.cursor.Peek() != nil || !r.cursor.EndsEarly() {
			return r.drawExtra(kind, end)
		}
		r.cursor.SkipPatches(nil) // the code has left them out, and the value belongs to the next entry
		r.stopAtCut()
	}
	value := r.drawNew(&one)
	d.streams[kind].next = max(d.streams[kind].next, value.number+1)
	one.Step, one.Seed, one.First = r.cursor.Steps(), value.seed, value.number
	r.writer.AddValue(one)
	return value
}

// take returns the next recorded value before a step.
func (d *drawing) take(kind msg.DrawKind, end msg.StepNumber) (drawn, bool) {
	for i := 0; i < len(d.recorded) && d.recorded[i].Step < end; i++ {
		if draw := &d.recorded[i]; draw.Kind == kind && draw.Count > 0 {
			draw.First++
			draw.Count--
			d.streams[kind].taken++
			return drawn{draw.Seed, draw.First - 1}, true
		}
	}
	return drawn{}, false
}

// drawExtra returns a value that the journal does not have. It depends only on its place, so it is the same in each execution.
func (r *run) drawExtra(kind msg.DrawKind, end msg.StepNumber) drawn {
	s := &r.draws.streams[kind]
	s.extra++
	return drawn{r.derive("extra", uint64(kind), uint64(r.cursor.Entries()), uint64(end)), s.extra}
}

// drawNew returns a value for the present turn: the one that an earlier run had at the same place, or a new one.
func (r *run) drawNew(at *msg.Draw) drawn {
	kind := at.Kind
	for _, offer := range r.draws.offered {
		if offer.Kind == kind && offer.Place == at.Place && offer.Offset <= at.Offset && at.Offset < offer.Offset+offer.Count {
			return drawn{offer.Seed, offer.First + at.Offset - offer.Offset}
		}
	}
	s := &r.draws.streams[kind]
	heard := r.heardNow()
	if kind == msg.DrawID {
		heard = r.heardByAll()
	}
	if s.seed.IsZero() || s.heard != heard {
		s.seed, s.heard = r.derive("new", uint64(kind), uint64(heard)), heard
	}
	return drawn{s.seed, s.next}
}

// offer takes the values that a restart has kept. Later ones must differ from those of the earlier run.
func (r *run) offer(restart *msg.Restart) {
	if restart == nil || r.draws == nil && len(restart.Draws) == 0 {
		return
	}
	d := r.drawing()
	d.offered = restart.Draws
	for kind := range d.streams {
		d.streams[kind].seed = msg.Fingerprint{}
	}
}

// beginDraws takes the draws of an entry before its execution, and changes the list.
func (r *run) beginDraws(draws []msg.Draw) {
	if len(draws) == 0 {
		return
	}
	d := r.drawing()
	for _, draw := range draws {
		if draw.IsUse() {
			continue
		}
		s := &d.streams[draw.Kind]
		if !draw.Seed.IsZero() {
			s.next = max(s.next, draw.First+draw.Count)
			continue
		}
		s.noted = draw.Count
		if s.added > 0 && s.added != s.noted {
			r.shift(draw.Kind, r.cursor.Steps()+1, s.noted, s.added)
		}
	}
	d.recorded = slices.DeleteFunc(draws, func(draw msg.Draw) bool { return draw.Seed.IsZero() })
}

// endSegment compares the values that the code has taken before a step with the recorded ones.
func (r *run) endSegment(end msg.StepNumber) {
	d := r.draws
	var left [len(d.streams)]uint64
	for ; len(d.recorded) > 0 && d.recorded[0].Step < end; d.recorded = d.recorded[1:] {
		left[d.recorded[0].Kind] += d.recorded[0].Count
	}
	for kind := range d.streams {
		s := &d.streams[kind]
		if left[kind] > 0 || s.extra > 0 {
			s.added += s.extra
			s.removed = s.removed || left[kind] > 0
			if moved := s.removed && s.added > 0; moved || s.taken > 0 {
				r.shift(msg.DrawKind(kind), end, s.taken+left[kind], s.taken+s.extra)
			}
		}
		s.taken, s.extra = 0, 0
	}
}

// noteAdded records how many values the code takes without a record, so that a further change is noticed.
func (r *run) noteAdded() {
	for kind := range r.draws.streams {
		if s := &r.draws.streams[kind]; s.added > 0 && s.added != s.noted {
			s.noted = s.added
			r.writer.AddDraws(msg.Draw{Kind: msg.DrawKind(kind), Step: r.cursor.Steps(), Count: s.added})
		}
	}
}

// shift notes that the code draws other values before a step than the run did. Keys need no check, because their steps contain them.
func (r *run) shift(kind msg.DrawKind, step msg.StepNumber, recorded, asked uint64) {
	if r.draws.shifted == nil && kind != msg.DrawKey {
		r.draws.shifted = &Mismatch{Workflow: r.target, Step: step, Recorded: countText(kind, recorded), Asked: countText(kind, asked), Drawn: true}
	}
}

func countText(kind msg.DrawKind, count uint64) string {
	noun, source := "id", "NewID"
	if kind == msg.DrawNumber {
		noun, source = "number", "Rand"
	}
	if count != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s from %s", count, noun, source)
}
