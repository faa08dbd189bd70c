package msg

import (
	"encoding/binary"
	"fmt"
	"slices"
)

// This file defines the facts that cancellations, restarts and erasures rely on: the starter of a run, the impact of a failed step,
// the steps that have failed a run, and what has become of its compensations. See docs/design/restarts.md#recorded-facts.

// Starter identifies the workflow id that has started a run, or the start of another application that owns it. It is a
// hash, so that an erased id leaves no copy.
type Starter uint64

// The starters that are no workflows. The numbers are stored.
const (
	StarterUnrecorded Starter = iota // an earlier release has written the header
	StarterOutside                   // a client or an entity
)

// StarterOf returns the starter that stands for all runs of a workflow id.
func StarterOf(parent Ref) Starter {
	f := FingerprintOf("starter", parent.Kind, parent.Key)
	return max(Starter(binary.BigEndian.Uint64(f[:])), StarterOutside+1)
}

// Impact tells whether a step has changed anything before it failed. The numbers are stored.
type Impact uint16

// The impacts.
const (
	ImpactUnrecorded Impact = iota
	ImpactNone
	ImpactPossible
	ImpactOngoing // only the wait has failed: the run of the step continues
)

// IsOngoing reports whether the run of a step continues despite the step's error, which may be nil.
func (e *Error) IsOngoing() bool { return e != nil && e.Impact == ImpactOngoing }

// WithImpact returns a copy of an error with an impact, and without the steps of another run. The error may be nil.
func (e *Error) WithImpact(impact Impact) *Error {
	if e == nil {
		return nil
	}
	with := *e
	with.Impact, with.Steps = impact, nil
	return &with
}

// OfStep returns a copy of an error that names a step as its cause.
func (e *Error) OfStep(step StepNumber) *Error {
	with := *e
	with.Steps = []StepNumber{step}
	return &with
}

// hidingCodes are the codes of attempts that were given up, or were lost with their process, or whose result was dropped.
var hidingCodes = []string{CodeCancelled, CodeDeadlineExceeded, CodeUnavailable, CodeQuarantined, CodePayloadTooLarge}

// HidesEffect reports whether an attempt may have done its work despite its error, which may be nil. The
// codes decide for an error without an impact, such as one that the function itself has returned.
func (e *Error) HidesEffect() bool {
	switch {
	case e == nil:
		return false
	case e.Impact != ImpactUnrecorded:
		return e.Impact != ImpactNone
	}
	return slices.ContainsFunc(hidingCodes, e.Has) || e.seemsUnencoded()
}

// AfterAttempts returns a copy of the error of an attempt, with the impact of all attempts so far. Uncertain
// is true if another attempt may have done its work. The error may be nil.
func (e *Error) AfterAttempts(uncertain bool) *Error {
	if uncertain || e.HidesEffect() {
		return e.WithImpact(ImpactPossible)
	}
	return e.WithImpact(ImpactNone)
}

// UnreadFailure returns the Unheard.Reason of an update whose error its run has not read.
func UnreadFailure(step StepNumber, err *Error) string {
	return fmt.Sprintf("the run has ended without reading the error of its update in step %d: %v", step, err)
}

// buriedCodes are those of the errors for which the target of an update has made a dead letter by itself.
var buriedCodes = []string{CodeQuarantined, CodePanic, CodeUnhandled}

// LacksLetter reports whether the error of an update, which may be nil, is final and has left no dead letter at its target.
func (e *Error) LacksLetter() bool {
	return e != nil && !e.IsOngoing() && !slices.Contains(buriedCodes, e.Code)
}

// Sought tells the engine whether a run that has ended wants the signals with StartsRun that it has not received.
type Sought struct {
	Names       []string // the present names of those for which the pass has looked, even in vain
	HasReceived bool     // the pass has received a signal or request of any name
}

// The code below records that a run has failed to undo its work. It needs RulesDefaults.

// Compensations tells what has become of the compensations of the run that has ended with an error. The numbers are stored.
type Compensations uint16

// The values of Compensations.
const (
	CompensationsUnrecorded    Compensations = iota // the words decide: an older format or release has written the error, or it lacks them
	CompensationsIntact                             // none has failed, although the words say so
	CompensationsFailed                             // one of the run's own has failed, or a panic has kept it from running
	CompensationsFailedInChild                      // only one of a descendant has
)

// HasFailedCompensation reports whether a compensation has failed in the run that has ended with an error, or in a descendant.
func HasFailedCompensation(e *Error) bool {
	if e.Compensations == CompensationsUnrecorded {
		return quotesCompensation(e)
	}
	return e.Compensations != CompensationsIntact
}

// RelayedCompensations returns the record for an error that stands for that of another run, or hides its words.
func RelayedCompensations(hasFailed bool) Compensations {
	if hasFailed {
		return CompensationsFailedInChild
	}
	return CompensationsIntact
}

// WithCompensations returns a copy of the error of a run. Most errors need no record, and so keep their size.
func (e *Error) WithCompensations(c Compensations) *Error {
	if c == CompensationsIntact && !quotesCompensation(e) {
		c = CompensationsUnrecorded
	}
	with := *e
	with.Compensations = c
	return &with
}
