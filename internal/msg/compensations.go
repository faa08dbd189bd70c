package msg

// This file has the fact that a run has failed to undo its work. It needs RulesDefaults.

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
