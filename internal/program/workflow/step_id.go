package workflow

import (
	"encoding/binary"
	"encoding/hex"
	"math/rand/v2"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/ids"
)

// This file makes the ids and random numbers of a run, the serials of its messages to other applications, and the tags of its promises.
// A run without a seed computes its ids and random numbers from a count of calls, as the releases before msg.FormatFacts do.
//
// Invariant of the serials: no two messages of a run with one name have the same Count and Undo. Both follow from the recorded
// steps alone, so that no deployment can change them.

// NewID returns a unique id, which is the same in every execution.
func (x *Context) NewID() string { return x.newID(msg.DrawID, ids.CountIDs) }

// NewKey is NewID for the id of a child. Calls of NewID do not change it, and a restart makes a new one.
func (x *Context) NewKey() string { return x.newID(msg.DrawKey, ids.CountIDs) }

// NewInvocationID is NewKey for an invocation. In a run without a seed it has a count of its own.
func (x *Context) NewInvocationID() string { return x.newID(msg.DrawKey, ids.CountInvocations) }

func (x *Context) newID(kind msg.DrawKind, counter ids.Counter) string {
	r := x.live()
	id := r.nextID(kind, counter)
	r.noteID(id)
	return id
}

func (r *run) nextID(kind msg.DrawKind, counter ids.Counter) string {
	if kind == msg.DrawID && r.restore.fromBackup {
		r.warnOfRepeat()
	}
	if r.ids.HasSeed() {
		value := r.draw(kind)
		if kind == msg.DrawID {
			r.ids.NoteID(&r.strands.current.position)
		}
		return value.ID()
	}
	id := r.ids.Counted(r.target, counter)
	return hex.EncodeToString(id[:])
}

// Rand returns a source of random numbers, which are the same in every execution.
func (x *Context) Rand() *rand.Rand {
	r := x.live()
	switch {
	case r.random != nil:
	case !r.ids.HasSeed():
		seed := r.ids.Counted(r.target, ids.CountIDs)
		r.random = rand.New(rand.NewPCG(binary.BigEndian.Uint64(seed[:]), binary.BigEndian.Uint64(seed[8:])))
	default:
		r.random = rand.New(&source{run: r})
	}
	return r.random
}

// source draws the random numbers of a run with a seed.
type source struct {
	run        *run
	unrecorded uint64 // the count of numbers for code that is not executed again
}

// Uint64 implements rand.Source. The code of a local step or a query must not change the numbers of the workflow.
func (s *source) Uint64() uint64 {
	r := s.run
	if r.strands.current == nil || r.inside != "" || r.strands.dead {
		s.unrecorded++
		return r.ids.Unrecorded(r.cursor.Steps(), s.unrecorded).Random()
	}
	r.stopAtCut()
	return r.draw(msg.DrawNumber).Random()
}

// draw returns the next value of a kind. The caller has called stopAtCut.
func (r *run) draw(kind msg.DrawKind) ids.Value {
	strand := &r.strands.current.position
	one := strand.NextDraw(kind, len(r.end.undos))
	for r.cursor.Replaying() {
		end := r.cursor.SegmentEnd()
		if value, ok := r.ids.Take(kind, end); ok {
			return value
		}
		if r.cursor.Peek() != nil || !r.cursor.EndsEarly() {
			return r.ids.Extra(kind, r.cursor.Entries(), end)
		}
		r.cursor.SkipPatches(nil) // the code has left them out, and the value belongs to the next entry
		r.stopAtCut()
	}
	one.Step = r.cursor.Steps()
	value := r.ids.New(&one, strand)
	r.writer.AddValue(one)
	return value
}

// hear lets the signals and promises with which a wait has ended count for later ids.
func (r *run) hear(on []*Future) {
	for _, f := range on {
		if f.signal == nil && f.kind != msg.StepPromise {
			continue
		}

		// For some values, an input counts only in the strand that has waited for it alone. A choice has no such strand.
		waiter := &r.strands.current.position
		if len(on) > 1 {
			waiter = nil
			r.ids.NoteChoice()
		}

		if !f.done || f.heard {
			continue
		}
		f.heard = true
		if r.end.tail != nil && f.signal != nil {
			r.warnOfLateReceipt()
		}
		if request := f.by.RequestID(); !request.IsZero() {
			r.ids.NoteRequest(request, r.writer.Outcome())
		}
		r.ids.Hear(f.payload.Body, waiter)
	}
}

// Serials. They number the messages of a run to other applications. The idempotency keys follow from the serials, so a run that a
// restore has set back should repeat the serials of the lost work, and give new work new ones.

// serials has the messages of a run to other applications. A replay rebuilds it.
type serials struct {
	counts map[series]uint32
	steps  map[[2]string][]msg.StepNumber // outside of compensations, by kind and key
}

// series names the messages that are counted together.
type series struct {
	name [3]string // the recorded kind, key and handler
	undo uint32
}

// nextSerial returns the serial of a message. The number of its step would not do, because that shifts if a restored
// run lacks a cancellation or a timer.
func (r *run) nextSerial(name [3]string, number msg.StepNumber, step *msg.Step) msg.Serial {
	if r.serials == nil {
		r.serials = &serials{counts: map[series]uint32{}, steps: map[[2]string][]msg.StepNumber{}}
	}
	s, target := r.serials, [2]string{name[0], name[1]}

	// Another signal is new work, which must not get the answer to the lost one.
	serial := msg.Serial{Heard: r.ids.Heard()}
	if step.Undo.From == 0 {
		s.steps[target] = append(s.steps[target], number)
	} else {
		// A compensation belongs to the steps that it undoes, however the run has come to its end.
		earlier, _ := slices.BinarySearch(s.steps[target], step.Undo.From)
		serial.Undo = uint32(earlier) + 1
		serial.Heard = r.strands.current.undoHeard
	}

	own := series{name, serial.Undo}
	s.counts[own]++
	serial.Count = s.counts[own]
	return serial
}

// tagPromise returns the stored tag of the promise in a step, or nil. It gives a new step its tag.
func (r *run) tagPromise(number msg.StepNumber, step *msg.Step) []byte {
	switch restored := r.runtime.restored; {
	case r.cursor.Replaying() || !r.ids.HasSeed():
	case r.rules.Defaults():
		step.SetPromiseTag(msg.OwnTag(r.ids.Seed(), r.ids.Maker(), number, restored))
	case restored != 0:
		step.SetPromiseTag(msg.RestoredTag(r.ids.Seed(), restored))
	}

	tag := step.PromiseTag()
	if len(tag) == 0 {
		return nil
	}
	if r.restore.tags == nil {
		r.restore.tags = map[msg.StepNumber][]byte{}
	}
	r.restore.tags[number] = tag
	return tag
}
