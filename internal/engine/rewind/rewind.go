// Package rewind cuts the journal of a run before a step, for a restart from that step.
//
// Invariants:
//
//  1. No kept step is done again, and each gets the outcome that it had. A cut after a step whose
//     effect is unknown is refused, unless it only finishes the compensations of a run in which one has failed.
//  2. The new run gets all signals of the old one, in their order, unless the restart drops those
//     that were not received before the step. A dropped signal does not return with a later restart.
//  3. A cut after a lock is refused: others may have changed the data that the kept steps have read.
//     The exception is a child that still holds keys of its parent, which the new run takes over.
//  4. Without force, no restart keeps a step that a compensation may have undone, and none repeats a
//     step of a compensation that has not failed. A journal without marks counts as undone.
//  5. Without force, no restart repeats a step of the run's function that has succeeded or may have taken effect. Package
//     family judges the children.
//  6. Only a forced restart from a step's number lets the run's function go on with an id that a compensation may have voided.
//  7. Without force, no restart keeps a stopped activity that may have taken effect, or a stopped step without its stop.
//  8. Even with force, CheckRepair lets no restart from msg.FailedStep repeat a successful activity with AtMostOnce that was not undone.
//  9. A restart from a failed step keeps that step's token, unless the step has got a final answer or a compensation covers it.
//  10. Without force, no restart runs the function of a failed run on after a request to stop. A restart from
//     msg.FailedStep keeps that request even with force.
//  11. If a function of OnFailure has failed, no restart from msg.FailedStep begins before the compensations, even with force.
//
// The rules about force hold once the caller has checked Cut.Refusal.
//
// See docs/adr/0036.
package rewind

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Cut is the beginning of a new run.
type Cut struct {
	Journal    [][]byte
	Begin      []msg.Delivery
	Cancelling bool // the kept entries or Begin have a request to stop
	From       msg.StepNumber

	// The reasons for force; see Refusal.
	Repeats   Repeats
	Hazards   []string
	OpenChild string // depends on the outcomes that wait
	revives   bool   // it drops the cancellation of a failed run
	advice    string
	due       string // names the failed compensations that the restart does not repair; no reason by itself
}

// Decode decodes the entries of a journal.
func Decode(stored [][]byte) ([]msg.Entry, *msg.Error) {
	journal := make([]msg.Entry, len(stored))
	for n, item := range stored {
		if err := journal[n].Decode(item); err != nil {
			return nil, msg.Errorf(msg.CodeFailed, "entry %d of the journal: %v", n, err)
		}
	}
	return journal, nil
}

// Before cuts the journal of a run before a step. Waiting has the deliveries that have arrived and
// are not in the journal yet.
func Before(step msg.StepNumber, options msg.RestartOptions, w *msg.Workflow, stored [][]byte, waiting []msg.Delivery) (Cut, *msg.Error) {
	journal, err := Decode(stored)
	if err != nil {
		return Cut{}, err
	}
	ledger, isRepair := Read(w, journal, waiting), step == msg.FailedStep
	if isRepair {
		ledger.startsAnew = false // the code has failed after the cancellation, and continues there
		if step, err = ledger.resolve(w, options); err != nil {
			return Cut{}, err
		}
		options &^= msg.RestartForce // it allows repeats and stopped steps, and nothing else
	}
	c := cutter{step: step, drops: options.Has(msg.RestartDropSignals)}
	for n, entry := range journal {
		cancelled := step == 1 && ledger.startsAnew && slices.ContainsFunc(entry.Deliveries, isCancellation)
		if cancelled {
			entry.Deliveries = slices.DeleteFunc(slices.Clone(entry.Deliveries), isCancellation)
		}
		c.deliver(entry.Deliveries, c.steps >= step)
		before := c.steps
		c.steps += msg.StepNumber(len(entry.Steps))
		// The last entry, one that is cut, or one that has lost its cancellation, may end just before the step.
		if c.Journal == nil && (c.steps >= step || c.steps+1 == step && (entry.Cut != 0 || cancelled || n == len(journal)-1)) {
			entry.Steps, entry.Cut, entry.AwaitsSignals, entry.AwaitsSteps = entry.Steps[:step-1-before], msg.RunOf(stored[n:], w.Run), nil, nil
			entry.Undoing = msg.Undo{}
			entry.Draws = drawsBefore(step, slices.Clone(entry.Draws))
			c.Journal = append(slices.Clip(stored[:n]), msg.AppendEntry(nil, &entry))
		}
	}
	if c.Journal == nil {
		return Cut{}, msg.NoStep(step, c.steps)
	}
	c.deliver(waiting, true)
	restart, err := ledger.restart(step, options)
	if err != nil {
		return Cut{}, err
	}
	c.Hazards = ledger.undoHazards(step, options)
	if isRepair && len(c.Hazards) > 0 {
		return Cut{}, msg.Errorf(msg.CodeConflict, "%s", strings.Join(c.Hazards, "; "))
	}
	if hazard := ledger.stopHazard(step); hazard != "" {
		c.Hazards = append(c.Hazards, fmt.Sprintf("%s: force the restart to keep it as cancelled, or restart from step %d", hazard, ledger.Safe()))
	}
	c.Begin = append(c.Begin, ledger.missingOutcomes(step)...)
	if hasFailedAfterCancellation(w) && (isRepair || (ledger.failedUndo() > 0 && ledger.isClosing(step, options))) {
		c.keepCancellation()
	}
	restart.Drops = c.dropsAfter(ledger.earlier.Drops)
	restart.Draws = ledger.offers(step, journal)
	restart.Tokens = ledger.tokensAt(step, options).offers()
	if err := ledger.renewIDs(step, w.Run, journal, c.Journal); err != nil {
		return Cut{}, err
	}
	c.Begin = append(c.Begin, msg.Delivery{Kind: msg.DeliveryRestart, Step: step, Restart: restart})
	c.From, c.Repeats = step, ledger.Repeats(step, options)
	c.OpenChild, c.advice = ledger.openChildHazard(), ledger.adviseRepair(step, options)
	c.due = ledger.dueBeside(step)
	c.revives = hasFailedAfterCancellation(w) && !c.Cancelling
	return c.Cut, nil
}

// hasFailedAfterCancellation reports whether a run was asked to stop, but looks like any other failed one to an
// operator and to a bulk restart.
func hasFailedAfterCancellation(w *msg.Workflow) bool {
	return w.Status == msg.WorkflowFailed && w.Cancelling
}

func isCancellation(d msg.Delivery) bool { return d.Kind == msg.DeliveryCancel }

type cutter struct {
	Cut
	step    msg.StepNumber
	drops   bool           // the later signals
	steps   msg.StepNumber // the number so far
	signals uint64         // the number that the new run gets

	cancelledBy *msg.Origin // of a request to stop after the cut; may be nil
}

// keepCancellation gives the new run a request to stop, unless the kept entries have one. The run gets it at the cut,
// and so makes only the steps that a cancellation does not refuse.
func (c *cutter) keepCancellation() {
	if !c.Cancelling {
		c.Cancelling = true
		c.Begin = append(c.Begin, msg.Delivery{Kind: msg.DeliveryCancel, By: c.cancelledBy})
	}
}

// deliver passes the deliveries after the cut to the new run: the outcomes of kept steps, accepted
// differences, and signals. Late is true if they came after the step.
func (c *cutter) deliver(deliveries []msg.Delivery, late bool) {
	for _, d := range deliveries {
		signal := d.Kind == msg.DeliverySignal && (!c.drops || !late)
		if signal {
			c.signals++
		}
		switch {
		case c.Journal == nil:
			c.Cancelling = c.Cancelling || d.Kind == msg.DeliveryCancel
		case d.Kind == msg.DeliveryCancel:
			c.cancelledBy = cmp.Or(c.cancelledBy, d.By)
		case signal, d.Kind == msg.DeliveryAccept, d.Kind == msg.DeliveryOutcome && d.Step > 0 && d.Step < c.step:
			c.Begin = append(c.Begin, d)
		}
	}
}

// dropsAfter returns the drops of the new run. Only the program knows which of the signals that came
// before the step were received before it.
func (c *cutter) dropsAfter(earlier []msg.Drop) []msg.Drop {
	if !c.drops {
		return earlier
	}
	own := msg.Drop{Step: min(c.step, c.steps), Signals: c.signals}
	return append(slices.DeleteFunc(slices.Clone(earlier), func(d msg.Drop) bool { return d.Step >= own.Step }), own)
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
