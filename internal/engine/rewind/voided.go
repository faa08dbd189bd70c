package rewind

import (
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file finds the drawn values that a compensation may have voided. A partner may refuse or skip a request with them.
// Its guesses are frozen: a change would give other tokens to restarts that work.

// voiding describes the compensations that have run.
type voiding struct {
	last   uint32          // the highest of their numbers; 0 means none
	named  map[string]bool // the beginnings of the ids that their steps may contain
	opaque bool            // the journal does not show all values that they have used
	seen   msg.StepNumber  // the first effect that follows a voided id; 0 means none
}

// voids returns the description of the run's compensations.
func (l *Ledger) voids() *voiding {
	if l.voiding != nil {
		return l.voiding
	}
	v := &voiding{named: map[string]bool{}}
	l.voiding = v
	for _, undo := range l.earlier.Skipped {
		v.last = max(v.last, undo.Number)
		v.opaque = true
	}
	for _, n := range l.undoing {
		if s := &l.steps[n-1]; s.mayHaveEffect() {
			v.last = max(v.last, s.undo.Number)
			v.opaque = v.opaque || s.opaque
			v.addNames(s.name)
			v.addNames(string(s.input))
		}
	}
	if l.undone > 0 {
		v.seen = l.firstAfterVoidedID()
	}
	return v
}

// addNames notes each part of a text that could be the beginning of an id.
func (v *voiding) addNames(text string) {
	digits := 0
	for n := range len(text) {
		digits++
		if c := text[n]; (c < '0' || c > '9') && (c < 'a' || c > 'f') {
			digits = 0
		}
		if digits >= msg.NamingDigits {
			v.named[text[n+1-msg.NamingDigits:n+1]] = true
		}
	}
}

// names reports whether a step of a compensation contains an id of a draw.
func (v *voiding) names(d *msg.Draw) bool {
	for n := uint64(0); n < d.Count && d.Kind == msg.DrawID && len(v.named) > 0; n++ {
		if v.named[msg.DrawnID(d.Seed, d.First+n)[:msg.NamingDigits]] {
			return true
		}
	}
	return false
}

// isVoided reports whether a compensation may have voided the values of a draw for some steps: it was registered after
// the draw, or has sent one of the ids. The draws of compensations themselves are never voided.
//
// Code may also assign a value to a variable of an earlier compensation, whose local step hides it. The value counts as voided if there
// was nothing else to undo, and no partner needs the old values to recognise a repeat.
func (l *Ledger) isVoided(d *msg.Draw, steps []msg.StepNumber) bool {
	v := l.voids()
	if !slices.ContainsFunc(steps, func(n msg.StepNumber) bool { return l.steps[n-1].undo.From == 0 }) {
		return false
	}
	if v.last > d.Undos || v.names(d) {
		return true
	}
	isUnknown := func(n msg.StepNumber) bool { return l.steps[n-1].mayHaveEffect() && !l.steps[n-1].hasSucceeded() }
	return v.opaque && slices.Contains(steps, l.undone) && !slices.ContainsFunc(steps, isUnknown)
}

// firstAfterVoidedID returns voiding.seen.
func (l *Ledger) firstAfterVoidedID() msg.StepNumber {
	all := usesIn(l.journal)
	for n := range l.journal {
		for _, d := range l.journal[n].Draws {
			if d.Kind == msg.DrawID && !d.Seed.IsZero() && l.isVoided(&d, l.stepsFor(&d, all)) {
				return l.effectAfter(d.Step)
			}
		}
	}
	return 0
}

// idHazard is the part of Hazard that concerns a voided id, which cannot be renewed because a kept effect may have seen it.
func (l *Ledger) idHazard(step msg.StepNumber, options msg.RestartOptions) string {
	if seen := l.voids().seen; seen > 0 && seen < step && !l.isClosing(step, options) {
		return fmt.Sprintf("a compensation may have voided an id that NewID made before step %d", seen)
	}
	return ""
}
