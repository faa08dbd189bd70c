package rewind

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Ledger knows which steps of a run may have been undone, and judges restarts by that.
type Ledger struct {
	steps      []ledgerStep
	undoing    []msg.StepNumber // the steps of compensations that have an effect
	cancelled  []msg.StepNumber // children that have failed after the run was asked to stop
	stopped    []msg.StepNumber // the activities and children of stopped scopes
	cancelAt   msg.StepNumber   // number of steps before that request
	stopping   bool             // there was such a request
	startsAnew bool             // a restart from step 1 drops a request to stop that came before that step
	closeAt    msg.StepNumber   // the first step of a compensation; 0 means none
	stopAt     msg.StepNumber   // the step with which the run has stopped the work of its function; 0 means none
	earlier    msg.Restart      // of the last restart
	marked     bool
	borrows    bool    // the run is open, and holds or awaits keys that its parent lends
	concluded  bool    // all compensations have returned
	failure    string  // code and message of the error of a failed run
	tail       msg.Ref // the target of the run's tail call; may be zero

	undoFailed bool             // see hasFailedUndo
	message    string           // of the error of a failed run
	causes     []msg.StepNumber // see msg.Error.Steps

	firstEffect, lastEffect msg.StepNumber // 0 means none
	undone                  msg.StepNumber // the earliest effect that may have been undone; 0 means none

	ending      string         // code and message of the error of an ended run
	restartedAt msg.StepNumber // the step of the last restart
	awaitsTail  bool           // a cancellation would reach the target of the tail call

	journal []msg.Entry
	voiding *voiding // see voids; nil until it is needed

	policyMarks map[msg.Fingerprint]bool // those whose child has not followed yet; nil if the journal has none
}

type ledgerStep struct {
	kind       msg.StepKind
	undo       msg.Undo
	name       string
	hash       msg.Fingerprint
	token      msg.TaskToken // see msg.Error
	input      []byte        // may be an outline
	opaque     bool          // the journal does not show all values that it has used
	reads      bool
	abandoned  bool      // it is a child that outlives the run
	childRun   msg.Index // see msg.Delivery.ChildRun
	underLock  bool      // it is a message that carries the lock
	ended      bool
	byOperator bool // its outcome has come from outside
	err        *msg.Error
	retries    *msg.Retries
	endedAfter msg.StepNumber // number of steps before its outcome was delivered
	stoppedBy  msg.StepNumber // the step that has stopped its scope; 0 means none
	answered   bool           // it is a stopped activity, and has got an outcome since

	succeededLate bool               // that outcome is a success
	policy        msg.ConflictPolicy // of a child, if that is conditional
}

// Read returns the ledger of a run. Waiting has the deliveries that are not in the journal yet.
func Read(w *msg.Workflow, journal []msg.Entry, waiting []msg.Delivery) *Ledger {
	l := &Ledger{marked: w.Marked, tail: w.Next, concluded: w.Status.Ended() && w.Status != msg.WorkflowTerminated}
	l.journal = journal
	l.awaitsTail = !w.NextCaller.IsZero()
	if w.Err != nil {
		l.ending = w.Err.Code + " " + w.Err.Message
	}
	l.borrows = !w.Hold.IsZero() && len(w.Locks) > 0
	if w.Status == msg.WorkflowFailed && w.Err != nil {
		l.failure = l.ending
		l.message, l.causes = w.Err.Message, w.Err.Steps
	}

	for e := range journal {
		l.deliver(journal[e].Deliveries)
		for n := range journal[e].Steps {
			l.add(&journal[e].Steps[n])
		}
	}
	l.deliver(waiting)
	l.addUnrecorded()
	l.startsAnew = l.startsAnew && !slices.ContainsFunc(l.steps, func(s ledgerStep) bool { return s.needsRepair() })
	l.undoFailed = l.hasFailedUndo(w)

	// Find the first effect that a compensation may have undone, in this run or before an earlier restart.
	from := l.earlier.Undone
	for _, number := range l.undoing {
		from = earliest(from, l.steps[number-1].undo.From)
	}
	for _, undo := range l.earlier.Skipped {
		from = earliest(from, undo.From)
	}
	for n := from; n > 0 && int(n) <= len(l.steps) && l.undone == 0; n++ {
		if l.steps[n-1].isEffect() {
			l.undone = n
		}
	}
	return l
}

// addUnrecorded adds an open step for a compensation that is between two turns. A local step is recorded only at its end,
// but may have had its effect before.
func (l *Ledger) addUnrecorded() {
	if n := len(l.journal); n > 0 && l.journal[n-1].Undoing.From > 0 {
		l.add(&msg.Step{Kind: msg.StepLocal, Undo: l.journal[n-1].Undoing})
		l.steps[len(l.steps)-1].ended = false
	}
}

// needsRepair reports whether a step belongs to a compensation, and has not succeeded.
func (s *ledgerStep) needsRepair() bool {
	return s.undo.From > 0 && s.kind.HasEffect() && !s.hasSucceeded()
}

// earliest returns the lower of two steps. Zero means none.
func earliest(a, b msg.StepNumber) msg.StepNumber {
	if a == 0 || (b != 0 && b < a) {
		return b
	}
	return a
}

func (l *Ledger) add(s *msg.Step) {
	ended := s.Kind == msg.StepLocal || s.Kind == msg.StepSend
	opaque := s.InputBytes > msg.StepInputMax || (s.Kind == msg.StepLocal && s.InputBytes == 0)
	l.steps = append(l.steps, ledgerStep{
		kind: s.Kind, undo: s.Undo, ended: ended, name: s.Name, hash: s.Hash, err: s.Err, retries: s.Retries,
		input: s.Input.Body, opaque: opaque, reads: s.IsRead(), underLock: s.IsUnderLock(), abandoned: s.IsAbandoned(),
	})

	l.steps[len(l.steps)-1].noteToken(s.Err)
	l.notePolicy(s)

	number := msg.StepNumber(len(l.steps))
	if s.Undo.From > 0 {
		l.closeAt = earliest(l.closeAt, number)
	}
	if s.IsMark(&msg.MarkStop) {
		l.stopAt = earliest(l.stopAt, number)
		l.noteStop(number - 1)
	}
	if s.Kind == msg.StepCancel {
		l.addStop(s)
	}

	if !s.Kind.HasEffect() {
		return
	}
	l.firstEffect = earliest(l.firstEffect, number)
	l.lastEffect = number
	if s.Undo.From > 0 {
		l.undoing = append(l.undoing, number)
	}
}

func (l *Ledger) deliver(deliveries []msg.Delivery) {
	for n := range deliveries {
		switch d := &deliveries[n]; {
		case d.Kind == msg.DeliveryOutcome && d.Step > 0 && int(d.Step) <= len(l.steps):
			s := &l.steps[d.Step-1]
			if s.isStoppedActivity() {
				s.noteLateOutcome(d)
				continue
			}
			s.ended = true
			s.err = d.Err
			s.noteToken(d.Err)
			s.retries = d.Retries
			s.endedAfter = msg.StepNumber(len(l.steps))
			s.byOperator = d.By != nil
			s.childRun = d.ChildRun()
			if s.err != nil && s.kind == msg.StepChild && l.stopping && d.Step <= l.cancelAt {
				l.cancelled = append(l.cancelled, d.Step)
			}
		case d.Kind == msg.DeliveryCancel:
			l.startsAnew = l.startsAnew || len(l.steps) == 0
			l.noteStop(msg.StepNumber(len(l.steps)))
		case d.Kind == msg.DeliveryRestart && d.Restart != nil:
			l.restartedAt = d.Step
			l.earlier = *d.Restart
			if len(d.Restart.Skipped) > 0 {
				l.closeAt = earliest(l.closeAt, d.Step)
			}
		}
	}
}

// noteStop notes that the run has cancelled its children after some steps, on request or after a failure.
func (l *Ledger) noteStop(steps msg.StepNumber) {
	if !l.stopping {
		l.stopping, l.cancelAt = true, steps
	}
}

// Max returns the last step from which a restart is possible, also by force. See onlyCompensates for the exception.
func (l *Ledger) Max() msg.StepNumber { return l.firstUnkept(false) }

// firstUnkept returns the first step that no restart can keep, or the number after the last one. With
// onlyCompensates, the steps of the run's function need no results.
func (l *Ledger) firstUnkept(onlyCompensates bool) msg.StepNumber {
	keepsLocks := l.heldSince() > 0
	for n, s := range l.steps {
		lacksResult := s.kind.HasEffect() && !s.ended && (!onlyCompensates || s.undo.From > 0)
		if lacksResult || (s.kind == msg.StepLock && !keepsLocks) {
			return msg.StepNumber(n + 1)
		}
	}
	return msg.StepNumber(len(l.steps) + 1)
}

// unkeptReason returns the reason why even force allows no restart from a step, or "".
func (l *Ledger) unkeptReason(step msg.StepNumber, options msg.RestartOptions) string {
	last := l.firstUnkept(l.onlyCompensates(step, options))
	if step <= last {
		return ""
	}
	if kind := l.steps[last-1].kind; kind != msg.StepLock {
		return fmt.Sprintf("the %s in step %d has no result", kind, last)
	}
	return fmt.Sprintf("the lock in step %d cannot be kept", last)
}

// Safe returns the last step up to which no restart has a Hazard.
func (l *Ledger) Safe() msg.StepNumber {
	return earliest(earliest(l.lastIntact(), l.voids().seen), l.firstStopped())
}

// lastIntact returns the last step up to which every restart keeps no step that may have been undone.
func (l *Ledger) lastIntact() msg.StepNumber {
	safe := earliest(l.Max(), l.undone)
	for _, child := range l.cancelled {
		safe = earliest(safe, child)
	}
	if !l.marked {
		safe = earliest(safe, l.firstEffect)
	}
	return safe
}

// Hazard returns the reason why a restart from a step needs force even if it has no Repeats, or "".
func (l *Ledger) Hazard(step msg.StepNumber, options msg.RestartOptions) string {
	return cmp.Or(l.stepHazard(step, options), l.idHazard(step, options), l.stopHazard(step))
}

// undoHazards returns stepHazard and idHazard as the reasons of a refusal.
func (l *Ledger) undoHazards(step msg.StepNumber, options msg.RestartOptions) (reasons []string) {
	if hazard := l.stepHazard(step, options); hazard != "" {
		reasons = append(reasons, fmt.Sprintf("%s: restart from step %d, or force the restart", hazard, l.Safe()))
	}
	if hazard := l.idHazard(step, options); hazard != "" {
		reasons = append(reasons, fmt.Sprintf("%s: restart from step %d, which makes a new one, or force a restart from step %d to keep it", hazard, l.Safe(), step))
	}
	return reasons
}

// stepHazard is the part of Hazard that concerns undone steps and compensations.
func (l *Ledger) stepHazard(step msg.StepNumber, options msg.RestartOptions) string {
	if !l.marked && l.firstEffect < step && step <= l.lastEffect {
		return fmt.Sprintf("an earlier version has written the journal, which does not show whether step %d was undone", l.firstEffect)
	}
	for _, child := range l.cancelled {
		if child < step && step <= l.cancelAt {
			return fmt.Sprintf("the child in step %d was cancelled with the run", child)
		}
	}
	if l.isClosing(step, options) {
		_, hazard := l.succeeded(step)
		return hazard
	}
	if l.undone > 0 && l.undone < step {
		return fmt.Sprintf("a compensation may have undone step %d, and would run again", l.undone)
	}
	return ""
}

// isClosing reports whether the function of the run returns again after a restart from a step, so
// that only compensations follow.
func (l *Ledger) isClosing(step msg.StepNumber, options msg.RestartOptions) bool {
	if step == 1 && l.startsAnew {
		return false
	}
	return l.closeAt > 0 && (step > l.closeAt || (step == l.closeAt && !options.Has(msg.RestartDropSignals)))
}

// succeeded returns the compensations after a step that have succeeded as a whole, or the reason why a
// restart from the step would repeat an effect.
func (l *Ledger) succeeded(step msg.StepNumber) (list []msg.Undo, hazard string) {
	partial := map[msg.Undo]bool{} // it has begun by the step, has failed, or may not have returned
	if int(step) <= len(l.steps) {
		partial[l.steps[step-1].undo] = true
	}
	if !l.concluded && len(l.undoing) > 0 {
		partial[l.steps[l.undoing[len(l.undoing)-1]-1].undo] = true
	}
	for _, number := range l.undoing {
		if s := &l.steps[number-1]; number < step || s.err != nil || !s.ended {
			partial[s.undo] = true
		}
	}

	list = slices.Clone(l.earlier.Skipped)
	for _, number := range l.undoing {
		switch s := &l.steps[number-1]; {
		case number < step || s.err != nil:
		case !s.ended:
			return nil, fmt.Sprintf("the compensation in step %d may still be running", number)
		case partial[s.undo]:
			return nil, fmt.Sprintf("the compensation in step %d has succeeded, and would run again", number)
		case len(list) == 0 || list[len(list)-1] != s.undo:
			list = append(list, s.undo)
		}
	}
	return list, ""
}

// restart returns what the new run has to know about compensations, or refuses the restart.
func (l *Ledger) restart(step msg.StepNumber, options msg.RestartOptions) (*msg.Restart, *msg.Error) {
	if reason := l.unkeptReason(step, options); reason != "" {
		// The safe step precedes the compensations, so a restart from there would do the work again and forget them.
		if l.undoFailed {
			return nil, msg.Errorf(msg.CodeConflict, "%s; %s", reason, l.dueReason(0))
		}
		return nil, msg.Errorf(msg.CodeConflict, "%s: restart from step %d", reason, l.Safe())
	}
	if err := l.refuseEarlierLock(step); err != nil {
		return nil, err
	}

	r := &msg.Restart{Options: options}
	hazard := l.stepHazard(step, options)
	if hazard == "" && l.isClosing(step, options) {
		r.Skipped, _ = l.succeeded(step)
	}

	r.Undone = l.undone
	if !l.marked && hazard != "" {
		r.Undone = earliest(r.Undone, l.firstEffect)
	}
	if r.Undone >= step {
		r.Undone = 0
	}
	return r, nil
}
