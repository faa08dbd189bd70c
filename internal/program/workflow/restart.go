package workflow

import (
	"errors"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/ids"
)

// This file marks the steps of compensations, so that a restart can tell what was undone, and follows
// the instructions of a restart. See docs/adr/0036-restart-from-a-step.md.

// undoing is the part of a run that concerns compensations and restarts.
type undoing struct {
	undos    []msg.Undo // all that were registered
	skipped  []msg.Undo // those that have succeeded in an earlier run
	unmarked bool       // an earlier version has recorded a step of a compensation

}

// compensation is a function of OnFailure or Cleanup.
type compensation struct {
	undo msg.Undo
	fn   func() *msg.Error
}

// newUndo names a compensation that the current coroutine registers. Users register one before or
// after the step that it undoes, so it may undo the last batch of the run, or the last one that the
// coroutine has started or awaited, and all later steps.
func (r *run) newUndo(cleanup bool) msg.Undo {
	c := r.strands.current
	if c.undo.From > 0 { // part of the compensation that registers it
		return c.undo
	}
	undo := msg.Undo{From: max(r.work.batch, 1), Number: uint32(len(r.undos) + 1), Cleanup: cleanup}
	if c.batch > 0 {
		undo.From = c.batch
	}
	r.undos = append(r.undos, undo)
	return undo
}

// noteStep marks a new step, or checks the mark of a recorded one.
func (r *run) noteStep(kind msg.StepKind, step *msg.Step) {
	c := r.strands.current
	for _, place := range r.ids.PassStep(&c.position, kind) {
		if !r.cursor.Replaying() {
			r.writer.AddDraws(msg.Draw{Step: r.cursor.Steps() - 1, Place: place})
		}
	}
	if kind.HasEffect() && !r.cursor.LastReads() {
		c.batch = r.work.joinBatch(r.cursor.Steps())
	}
	switch {
	case r.cursor.Replaying():
		r.unmarked = r.unmarked || c.undo.From > 0 && step.Undo.From == 0
	case len(r.skipped) > 0 && !r.closing:
		r.fail(errOtherEnd)
	default:
		step.Undo = c.undo
	}
	if len(r.inbox.drops) > 0 {
		r.inbox.dropSignals(r.cursor.Steps())
	}
}

var errOtherEnd = errors.New("it was restarted at a compensation, but does not end with the same compensations: restart it from an earlier step")

// runLast removes and runs the last compensation of a list, unless an earlier run has done so.
func (r *run) runLast(list *[]compensation) *msg.Error {
	r.awaitStoppedAttempts()
	r.stopAtCut()
	r.checkSkipped()
	last, c := (*list)[len(*list)-1], r.strands.current
	*list = (*list)[:len(*list)-1]
	if slices.Contains(r.skipped, last.undo) {
		return nil
	}
	c.undo = last.undo
	c.position = ids.OfUndo(last.undo)
	first := r.cursor.Steps() + 1
	failure := r.compensationError(last.fn(), first)
	c.undo = msg.Undo{}
	r.markUnawaited(len(*list) > 0)
	return failure
}

// checkSkipped parks the run if its code has not registered a compensation that it has to skip. With
// another number, that one would run again.
func (r *run) checkSkipped() {
	for _, undo := range r.skipped {
		if n := int(undo.Number); !r.cursor.Replaying() && (n > len(r.undos) || r.undos[n-1] != undo) {
			r.fail(errOtherEnd)
		}
	}
}

// checkSuccess parks a run that succeeds although an earlier run has compensated its steps.
func (r *run) checkSuccess() {
	if !r.cursor.Replaying() && slices.ContainsFunc(r.skipped, func(u msg.Undo) bool { return !u.Cleanup }) {
		r.fail(errOtherEnd)
	}
}

// follow takes the instructions of a restart. They replace those of an earlier one.
func (r *run) follow(restart *msg.Restart) {
	if restart != nil {
		r.skipped = restart.Skipped
		r.inbox.planDrops(restart.Drops)
		r.inbox.dropSignals(r.cursor.Steps())
	}
}
