package rewind

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file describes the children of one run, and the compensations and cleanups that cover them.

// Cover sums up the functions that may undo a child and have made a step. The sum of several covers is their maximum.
type Cover uint8

// The covers.
const (
	Uncovered   Cover = iota
	CleanedUp         // only cleanups, which do not show that anything was undone
	Compensated       // compensations, which have all succeeded
	Uncertain         // a compensation has failed, or the journal does not tell
	Unended           // an ancestor is still open, and may yet compensate
)

// Call is the start of a child, or a tail call.
type Call struct {
	Target    msg.Ref
	Run       msg.Index // that has replied; 0 if that is unknown
	Cover     Cover     // by the functions of the caller
	Succeeded bool
	Failed    bool // and may have had an effect
	Open      bool // it has no outcome
	Exhausted bool // its error is like that of a full queue
	Undoes    bool // a compensation has made it
	Refused   bool // the id had a run with another input
	Awaited   bool // it has no outcome, and gets the cancellation of its caller
	Tail      bool
}

// Calls returns the calls that a restart from a step does not keep; 0 stands for the beginning.
func (l *Ledger) Calls(from msg.StepNumber) (calls []Call) {
	functions := l.functions()
	for n := max(from, 1); int(n) <= len(l.steps); n++ {
		s := &l.steps[n-1]
		if s.kind != msg.StepChild {
			continue
		}
		target := msg.ParseRef(s.name)
		calls = append(calls, Call{
			Target: target, Run: s.childRun, Cover: l.coverOf(n, functions), Succeeded: s.hasSucceeded(),
			Refused: msg.IsStartConflict(s.err, target), Awaited: s.isOpen() && !s.abandoned,
			Failed: !s.isOpen() && s.err != nil && s.err.Impact != msg.ImpactNone, Open: s.isOpen(), Undoes: s.undo.From > 0 && !s.undo.Cleanup,
			Exhausted: s.err != nil && s.err.Code == msg.CodeResourceExhausted,
		})
	}

	if l.tail.Kind != "" { // it follows all functions
		calls = append(calls, Call{Target: l.tail, Awaited: l.awaitsTail, Tail: true, Open: true, Failed: l.ending != ""})
	}
	return calls
}

// Policies returns the conditional policy of each of the Calls that has one, by its place among them. Call cannot have
// such a field, because nodes of all releases must compute the same BasisOf.
func (l *Ledger) Policies(from msg.StepNumber) map[int]msg.ConflictPolicy {
	if l.policyMarks == nil {
		return nil
	}

	policies := map[int]msg.ConflictPolicy{}
	place := 0
	for n := max(from, 1); int(n) <= len(l.steps); n++ {
		if s := &l.steps[n-1]; s.kind == msg.StepChild {
			policies[place] = s.policy
			place++
		}
	}
	return policies
}

// notePolicy remembers a step that may be a msg.PolicyMark, and gives the last step the policy of its mark.
func (l *Ledger) notePolicy(s *msg.Step) {
	switch {
	case s.Kind == msg.StepPatch && strings.HasPrefix(s.Name, msg.PolicyMarkPrefix):
		if l.policyMarks == nil {
			l.policyMarks = map[msg.Fingerprint]bool{}
		}
		l.policyMarks[s.Hash] = true
	case s.Kind == msg.StepChild && len(l.policyMarks) > 0:
		// If a restart has kept the mark of other code beside the new one, the policy that repeats more counts.
		for _, policy := range []msg.ConflictPolicy{msg.ConflictRenewIfFailed, msg.ConflictRejectIfOpen} {
			if hash := msg.PolicyMark(policy, s.Name).Hash; l.policyMarks[hash] {
				l.steps[len(l.steps)-1].policy = policy
				delete(l.policyMarks, hash)
			}
		}
	}
}

// BasisOf returns msg.RestartPlan.Basis for the calls of a run.
func BasisOf(w *msg.Workflow, calls []Call) msg.Fingerprint {
	return msg.FingerprintOf(fmt.Sprint(w.Run, w.Status, calls))
}

// LooseBasisOf is BasisOf for a busy run. It leaves out the pass, and the calls that no function of the run covers.
func LooseBasisOf(w *msg.Workflow, calls []Call) msg.Fingerprint {
	covered := slices.DeleteFunc(slices.Clone(calls), func(c Call) bool { return c.Cover == Uncovered })
	return msg.FingerprintOf("loose", fmt.Sprint(w.LineageOrZero().Earlier, w.Status, covered))
}

func (s *ledgerStep) isOpen() bool { return !s.ended || s.err.IsOngoing() }

// function is a compensation or cleanup that has made a step with an effect.
type function struct {
	undo  msg.Undo
	last  msg.StepNumber // of those steps
	cover Cover
}

// functionTable has the functions of a run.
type functionTable struct {
	own  map[msg.Undo]function
	sums []function // sorted by Undo.From; each has the highest cover so far, and the earliest last step of a compensation
}

func (l *Ledger) functions() functionTable {
	t := functionTable{own: map[msg.Undo]function{}}
	note := func(undo msg.Undo, step msg.StepNumber, succeeded bool) {
		known, found := t.own[undo]
		if !found {
			t.sums = append(t.sums, function{undo: undo})
		}
		t.own[undo] = function{undo, step, max(known.cover, coverBy(undo, succeeded))}
	}

	for _, undo := range l.earlier.Skipped {
		note(undo, msg.StepNumber(len(l.steps)+1), true)
	}
	returned := l.concluded && !l.hasFailedInCompensationCode()
	for _, n := range l.undoing {
		if s := &l.steps[n-1]; s.isEffect() {
			note(s.undo, n, returned && s.hasSucceeded())
		}
	}

	t.sumUp()
	return t
}

func (t *functionTable) sumUp() {
	slices.SortFunc(t.sums, func(a, b function) int { return int(a.undo.From) - int(b.undo.From) })
	var sum function
	for n := range t.sums {
		f := t.own[t.sums[n].undo]
		sum.undo = f.undo
		sum.cover = max(sum.cover, f.cover)
		if !f.undo.Cleanup {
			sum.last = earliest(sum.last, f.last)
		}
		t.sums[n] = sum
	}
}

// covering returns the sum of the functions that may undo a step.
func (t *functionTable) covering(step msg.StepNumber) function {
	count, _ := slices.BinarySearchFunc(t.sums, step+1, func(f function, next msg.StepNumber) int { return int(f.undo.From) - int(next) })
	if count == 0 {
		return function{}
	}
	return t.sums[count-1]
}

func coverBy(undo msg.Undo, succeeded bool) Cover {
	switch {
	case undo.Cleanup:
		return CleanedUp
	case succeeded:
		return Compensated
	}
	return Uncertain
}

// hasFailedInCompensationCode reports whether a compensation has returned an error that no step explains. The journal does not name it.
func (l *Ledger) hasFailedInCompensationCode() bool {
	opening := msg.LaterCompensation.Opening()
	explains := func(s ledgerStep) bool {
		return s.err != nil && s.undo.From > 0 && !s.undo.Cleanup && s.err.SeemsPartOf(l.ending)
	}
	return strings.Contains(l.ending, opening) && !slices.ContainsFunc(l.steps, explains)
}

func (l *Ledger) coverOf(step msg.StepNumber, functions functionTable) Cover {
	s := &l.steps[step-1]
	if s.undo.From > 0 && !s.undo.Cleanup { // the next failure needs this refund again
		return functions.own[s.undo].cover
	}
	sum := functions.covering(step)
	switch {
	case sum.cover == Compensated && s.undo.From == 0 && (s.isOpen() || s.endedAfter >= sum.last): // it has outlasted a compensation
		return Uncertain
	case sum.cover == Uncovered && l.earlier.Undone > 0 && l.earlier.Undone <= step && step < l.restartedAt:
		return Uncertain
	case !l.marked && step < l.lastEffect:
		return Uncertain
	}
	return sum.cover
}

// LateChild returns a covered child with a fixed id that a run's function has seen complete after a restart has read the run.
func LateChild(w *msg.Workflow, journal []msg.Entry, v msg.Verdict) (child msg.Ref, found bool) {
	if uint64(v.Unread) > uint64(len(journal)) {
		return child, false
	}

	read := Read(w, journal[:v.Unread-1], nil)
	l := Read(w, journal, nil)
	functions := l.functions()
	fresh := l.FreshIDs(0)
	for n, s := range l.steps {
		if s.kind != msg.StepChild || !s.hasSucceeded() || s.undo.From > 0 || (n < len(read.steps) && read.steps[n].ended) {
			continue
		}
		child = msg.ParseRef(s.name)
		if !fresh.Name(child) && (v.Covered || l.coverOf(msg.StepNumber(n+1), functions) != Uncovered) {
			return child, true
		}
	}
	return msg.Ref{}, false
}
