package rewind

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file finds the effects that a restart would repeat, and refuses it unless it is forced. See docs/design/restarts.md#force.

// Effect tells why a step must not be repeated without force.
type Effect uint8

// The effects.
const (
	Succeeded  Effect = iota + 1
	Possible          // its outcome is unknown, or it has failed after a change
	Unanswered        // it has failed with a plain error, and its partner could not recognise the repeat
)

// Repeat is a step that a restart does not keep, although its effect may stand.
type Repeat struct {
	Step   msg.StepNumber // 0 for a tail call
	Kind   msg.StepKind
	Name   string
	Effect Effect
	Cover  Cover
	Open   bool // it has no outcome
}

// Reason describes the repeat for a refusal. Child is the run that has made the step, or "" for the restarted one.
func (r Repeat) Reason(child string) string {
	step := fmt.Sprintf("step %d (%s %s)", r.Step, r.Kind, r.Name)
	if r.Step == 0 {
		step = "the tail call to " + r.Name
	}
	if child != "" {
		step += " of " + child
	}

	text := step + [...]string{
		Succeeded:  " has succeeded, and would run again",
		Possible:   " may have taken effect, and would run again",
		Unanswered: " may have taken effect before its error, and would run again with a new Attempt.ID",
	}[r.Effect]

	// Without these words, the repeat of a refunded charge would read as a second charge.
	switch r.Cover {
	case Uncovered:
		return text
	case CleanedUp:
		return text + ", but a cleanup may have undone it"
	}
	return text + ", but a compensation may have undone it"
}

// Repeats describes the steps of one run that a restart does not keep although they may have taken effect.
type Repeats struct {
	Steps []Repeat
	Calls []Repeat // children and the tail call. They may keep their results, which only the plan of the restart knows

	// The counts are without Calls. They include the activities that have panicked, even if those need no force.
	Activities int // that have succeeded, including local steps
	Others     int // calls, messages, events, and activities whose result is unknown
}

// Repeats returns the repeats of a restart from a step; 0 stands for the beginning.
func (l *Ledger) Repeats(step msg.StepNumber, options msg.RestartOptions) (r Repeats) {
	undoesTwice := step > 0 && l.stepHazard(step, options) != ""
	closing := l.isClosing(step, options) // the failed compensations run again
	tokens := l.tokensAt(step, options)

	for n := max(step, 1); n <= msg.StepNumber(len(l.steps)); n++ {
		s := &l.steps[n-1]
		if s.undo.From > 0 && !undoesTwice && (!closing || s.err == nil) {
			continue
		}

		repeat := Repeat{Step: n, Kind: s.kind, Name: s.name, Effect: tokens.effectOf(n), Cover: tokens.coverOf(n), Open: s.isOpen()}
		switch {
		case repeat.Effect == 0 && !s.hasPanicked():
			continue
		case s.kind == msg.StepChild:
			r.Calls = append(r.Calls, repeat)
			continue
		case s.isActivity() && s.hasSucceeded():
			r.Activities++
		default:
			r.Others++
		}
		if repeat.Effect != 0 {
			r.Steps = append(r.Steps, repeat)
		}
	}

	// The tail call follows the last step, and no restart keeps it.
	if l.tail.Kind != "" {
		r.Calls = append(r.Calls, Repeat{Kind: msg.StepChild, Name: l.tail.String(), Effect: Possible})
	}
	return r
}

// CallReasons describes the Calls for a refusal, if no plan tells which of them keep their results.
func (r *Repeats) CallReasons() []string { return reasonsOf(r.Calls) }

func reasonsOf(repeats []Repeat) (reasons []string) {
	for _, r := range repeats {
		reasons = append(reasons, r.Reason(""))
	}
	return reasons
}

// Whole is Before for a restart from the beginning. The cut has no deliveries.
func Whole(options msg.RestartOptions, w *msg.Workflow, stored [][]byte, waiting []msg.Delivery) Cut {
	journal, err := Decode(stored)
	if err != nil { // such a restart is the only repair of that journal
		return Cut{Hazards: []string{"any step may have taken effect, because the journal cannot be read"}}
	}

	l := Read(w, journal, waiting)
	return Cut{
		Repeats: l.Repeats(0, options), OpenChild: l.openChildHazard(), revives: hasFailedAfterCancellation(w),
		advice: l.adviseRepair(0, options), due: l.dueBeside(0),
	}
}

// adviseRepair returns the end of a refusal that names the restart from the failed step, if that repeats nothing.
// After a failed compensation, dueReason has the advice.
func (l *Ledger) adviseRepair(step msg.StepNumber, options msg.RestartOptions) string {
	failed := l.FromFailed(options)
	if l.undoFailed || failed <= step || l.Hazard(failed, options) != "" || len(l.Repeats(failed, options).Steps) > 0 {
		return ""
	}
	return ", or keep the earlier steps with --from failed"
}

// Refusal returns the error of a restart that needs force and lacks it, or nil. Children has the reasons that concern
// the run's calls. Force overrides all reasons at once, so the error lists all of them.
func (c *Cut) Refusal(options msg.RestartOptions, children []string) *msg.Error {
	if options.Has(msg.RestartForce) {
		return nil
	}

	reasons, advice := slices.Clone(c.Hazards), c.advice
	if c.revives {
		reasons = append(reasons, "the run was asked to cancel, and would go on without that request: force the restart if its work is still wanted")
		advice = ""
	}
	if c.OpenChild != "" {
		reasons = append(reasons, c.OpenChild)
	}
	if repeats := slices.Concat(reasonsOf(c.Repeats.Steps), children); len(repeats) > 0 {
		reasons = append(reasons, strings.Join(firstOf(repeats, explainedMax), "; ")+": force the restart if that is safe"+advice)
	}

	if len(reasons) == 0 {
		return nil
	}

	// The other reasons say that a compensation may have undone a step, which alone would make force look harmless.
	if c.due != "" {
		reasons = slices.Insert(reasons, 0, c.due)
	}
	return msg.Errorf(msg.CodeConflict, "%s", strings.Join(reasons, "; "))
}

// The bounds of the steps in a refusal, which then has a few KiB. The history has all of them.
const (
	namedMax     = 100
	explainedMax = 25 // with a sentence each
)

// firstOf returns up to limit texts, and the number of the others.
func firstOf(texts []string, limit int) []string {
	if len(texts) <= limit {
		return texts
	}
	return append(texts[:limit:limit], fmt.Sprintf("and %d more", len(texts)-limit))
}
