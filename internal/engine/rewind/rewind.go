// Package rewind cuts the journal of a run before a step, for a restart from that step.
//
// Invariants:
//
//  1. No kept step is done again, and each gets the outcome that it had. A cut after a step whose
//     effect is unknown is refused.
//  2. The new run gets all signals of the old one, in their order.
//  3. A cut after a lock is refused: others may have changed the data that the kept steps have read.
//
// See docs/adr/0036-restart-from-a-step.md.
package rewind

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Cut is the beginning of a new run.
type Cut struct {
	Journal    [][]byte
	Begin      []msg.Delivery
	Cancelling bool // the kept entries have a request to stop
}

// Before cuts the journal of a run before a step. Waiting has the deliveries that have arrived and
// are not in the journal yet.
func Before(step msg.StepNumber, run msg.Index, journal [][]byte, waiting []msg.Delivery) (Cut, *msg.Error) {
	c := cutter{step: step}
	var entry msg.Entry
	for n, item := range journal {
		if err := entry.Decode(item); err != nil {
			return Cut{}, msg.Errorf(msg.CodeFailed, "entry %d of the journal: %v", n, err)
		}
		if c.deliver(entry.Deliveries); c.Journal == nil && c.keep(&entry, n == len(journal)-1) {
			entry.Cut, entry.AwaitsSignals, entry.AwaitsSteps = msg.RunOf(journal[n:], run), nil, nil
			c.Journal = append(slices.Clip(journal[:n]), msg.AppendEntry(nil, &entry))
		}
	}
	if c.Journal == nil {
		return Cut{}, msg.Invalid("the run has no step %d: it has %d steps", step, len(c.kept))
	}
	c.deliver(waiting)
	c.Begin = append(c.Begin, msg.Delivery{Kind: msg.DeliveryRestart, Step: step})
	return c.Cut, c.check()
}

type cutter struct {
	Cut
	step msg.StepNumber
	kept []keptStep
}

type keptStep struct {
	kind  msg.StepKind
	ended bool
}

// keep counts the steps of an entry. If the entry has the step of the cut, keep removes that one and
// the later ones, and returns true. The last entry, or one that is cut, may end just before the step.
func (c *cutter) keep(e *msg.Entry, last bool) bool {
	for n := range e.Steps {
		if len(c.kept)+1 == int(c.step) {
			e.Steps = e.Steps[:n]
			return true
		}
		c.kept = append(c.kept, keptStep{kind: e.Steps[n].Kind})
	}
	return (last || e.Cut != 0) && len(c.kept)+1 == int(c.step)
}

// deliver notes the outcomes of kept steps. After the cut, it passes them and all signals to the new run.
func (c *cutter) deliver(deliveries []msg.Delivery) {
	for _, d := range deliveries {
		kept := d.Kind == msg.DeliveryOutcome && d.Step > 0 && int(d.Step) <= len(c.kept)
		if kept {
			c.kept[d.Step-1].ended = true
		}
		switch {
		case c.Journal == nil:
			c.Cancelling = c.Cancelling || d.Kind == msg.DeliveryCancel
		case kept || d.Kind == msg.DeliverySignal || d.Kind == msg.DeliveryAccept:
			c.Begin = append(c.Begin, d)
		}
	}
}

func (c *cutter) check() *msg.Error {
	for n, s := range c.kept {
		if !CanKeep(s.kind, s.ended) {
			reason := "has no result"
			if s.kind == msg.StepLock {
				reason = "cannot be kept"
			}
			return msg.Errorf(msg.CodeConflict, "the %s in step %d %s: restart from step %[2]d", s.kind, n+1, reason)
		}
	}
	return nil
}

// CanKeep reports whether a restart from a later step is possible.
func CanKeep(kind msg.StepKind, ended bool) bool {
	switch kind {
	case msg.StepCall, msg.StepActivity, msg.StepChild, msg.StepEvent:
		return ended
	}
	return kind != msg.StepLock
}

// Size returns about the bytes of the record that begins the new run.
func (c *Cut) Size() (bytes int) {
	const perChange = 24
	for _, item := range c.Journal {
		bytes += perChange + len(item)
	}
	for n := range c.Begin {
		bytes += c.Begin[n].Size()
	}
	return bytes
}

// Kept reports whether a journal has the step of an earlier run.
func Kept(step msg.StepNumber, run msg.Index, journal [][]byte) bool {
	var entry msg.Entry
	for n, item := range journal {
		if entry.Decode(item) != nil {
			return false
		}
		if step <= msg.StepNumber(len(entry.Steps)) {
			return msg.RunOf(journal[n:], 0) == run
		}
		step -= msg.StepNumber(len(entry.Steps))
	}
	return false
}
