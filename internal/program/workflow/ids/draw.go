package ids

import (
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/journal"
)

// This file records the values that a run with a seed draws: ids, random numbers and keys. A segment is the part of an
// entry between two steps that are no patches. Code that is executed again gets the values of its segment in their
// order. It may leave out all of them, or draw in a segment that has none. After any other change a call could get
// the value of another one, so the run is parked. See docs/design/ids.md#secrets-seeds-and-nonces.

// drawing is the part of a run that concerns its draws. Runs without draws, signals and promises have none.
type drawing struct {
	recorded []msg.Draw      // of the executed entry, without the values that the code has taken
	offered  []msg.Draw      // see msg.Restart
	tokens   []msg.KeptToken // likewise, without those that steps have taken
	hearing  []input         // see Hear
	selects  bool            // a wait for a signal or a promise could have ended in another way
	exposure exposure
	streams  [msg.DrawKey + 1]stream
	shifted  *journal.Mismatch // the first place at which a value may have gone to another call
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

func (s *Source) drawing() *drawing {
	if s.draws == nil {
		s.draws = new(drawing)
	}
	return s.draws
}

// Take returns the next recorded value before a step.
func (s *Source) Take(kind msg.DrawKind, end msg.StepNumber) (Value, bool) {
	d := s.drawing()
	for i := 0; i < len(d.recorded) && d.recorded[i].Step < end; i++ {
		if draw := &d.recorded[i]; draw.Kind == kind && draw.Count > 0 {
			draw.First++
			draw.Count--
			d.streams[kind].taken++
			return Value{draw.Seed, draw.First - 1}, true
		}
	}
	return Value{}, false
}

// Extra returns a value that the journal does not have. It depends only on its place, so it is the same in each execution.
func (s *Source) Extra(kind msg.DrawKind, entry int, end msg.StepNumber) Value {
	stream := &s.drawing().streams[kind]
	stream.extra++
	return Value{s.derive("extra", uint64(kind), uint64(entry), uint64(end)), stream.extra}
}

// New returns the value of a strand's draw in the present turn, and writes it into the draw, which is from Position.NextDraw.
func (s *Source) New(one *msg.Draw, strand *Position) Value {
	stream := &s.drawing().streams[one.Kind]
	value := s.drawNew(one, strand)
	stream.next = max(stream.next, value.number+1)
	one.Seed, one.First = value.seed, value.number
	return value
}

// drawNew returns a value for the present turn: the one that an earlier run had at the same place, or a new one.
func (s *Source) drawNew(at *msg.Draw, strand *Position) Value {
	kind := at.Kind
	for _, offer := range s.draws.offered {
		if offer.Kind == kind && offer.Place == at.Place && offer.Offset <= at.Offset && at.Offset < offer.Offset+offer.Count {
			return Value{offer.Seed, offer.First + at.Offset - offer.Offset}
		}
	}
	stream := &s.draws.streams[kind]
	heard := s.heardBy(strand)
	if kind == msg.DrawID {
		heard = s.heardByAll()
	}
	if stream.seed.IsZero() || stream.heard != heard {
		stream.seed, stream.heard = s.derive("new", uint64(kind), uint64(heard)), heard
	}
	return Value{stream.seed, stream.next}
}

// Offer takes the values that a restart has kept. Later ones must differ from those of the earlier run.
func (s *Source) Offer(restart *msg.Restart) {
	if restart == nil || (s.draws == nil && len(restart.Draws)+len(restart.Tokens) == 0) {
		return
	}
	d := s.drawing()
	d.offered = restart.Draws
	d.tokens = slices.Clone(restart.Tokens)
	for kind := range d.streams {
		d.streams[kind].seed = msg.Fingerprint{}
	}
}

// BeginReplay takes the draws of an entry before its execution, and changes the list.
func (s *Source) BeginReplay(draws []msg.Draw, firstStep msg.StepNumber) {
	if len(draws) == 0 {
		return
	}
	d := s.drawing()
	for _, draw := range draws {
		if draw.IsUse() {
			continue
		}
		stream := &d.streams[draw.Kind]
		if !draw.Seed.IsZero() {
			stream.next = max(stream.next, draw.First+draw.Count)
			continue
		}
		stream.noted = draw.Count
		if stream.added > 0 && stream.added != stream.noted {
			s.shift(draw.Kind, firstStep, stream.noted, stream.added)
		}
	}
	d.recorded = slices.DeleteFunc(draws, func(draw msg.Draw) bool { return draw.Seed.IsZero() })
}

// EndSegment compares the values that the code has taken before a step with the recorded ones.
func (s *Source) EndSegment(end msg.StepNumber) {
	if s.draws != nil {
		s.compareSegment(end)
	}
}

func (s *Source) compareSegment(end msg.StepNumber) {
	d := s.draws
	// Count the recorded values before the end that the code has not drawn.
	var left [len(d.streams)]uint64
	for ; len(d.recorded) > 0 && d.recorded[0].Step < end; d.recorded = d.recorded[1:] {
		left[d.recorded[0].Kind] += d.recorded[0].Count
	}

	for kind := range d.streams {
		stream := &d.streams[kind]
		if left[kind] > 0 || stream.extra > 0 {
			stream.added += stream.extra
			stream.removed = stream.removed || left[kind] > 0
			if moved := stream.removed && stream.added > 0; moved || stream.taken > 0 {
				s.shift(msg.DrawKind(kind), end, stream.taken+left[kind], stream.taken+stream.extra)
			}
		}
		stream.taken, stream.extra = 0, 0
	}
}

// TakeAdded returns the draws that record how many values the code takes without a record, so that a further change is noticed.
func (s *Source) TakeAdded(step msg.StepNumber) (added []msg.Draw) {
	if s.draws == nil {
		return nil
	}
	for kind := range s.draws.streams {
		if stream := &s.draws.streams[kind]; stream.added > 0 && stream.added != stream.noted {
			stream.noted = stream.added
			added = append(added, msg.Draw{Kind: msg.DrawKind(kind), Step: step, Count: stream.added})
		}
	}
	return added
}

// Shifted returns the first place of the replay at which a value may have gone to another call, or nil.
// The mismatch lacks its workflow.
func (s *Source) Shifted() *journal.Mismatch {
	if s.draws == nil {
		return nil
	}
	return s.draws.shifted
}

// shift notes that the code draws other values before a step than the run did. Keys need no check, because their steps contain them.
func (s *Source) shift(kind msg.DrawKind, step msg.StepNumber, recorded, asked uint64) {
	if s.draws.shifted == nil && kind != msg.DrawKey {
		s.draws.shifted = &journal.Mismatch{Step: step, Recorded: countText(kind, recorded), Asked: countText(kind, asked), Drawn: true}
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
