package program

import "errors"

// Outage is an error of the class Unavailable from a codec. It says nothing about the value, so it must not become the outcome of
// a step or a run.
type Outage struct{ Err error }

// Error implements error.
func (o *Outage) Error() string { return o.Err.Error() }

// Unwrap returns the error of the codec.
func (o *Outage) Unwrap() error { return o.Err }

// IsOutage reports whether an error is, or wraps, an Outage.
func IsOutage(err error) bool {
	_, ok := errors.AsType[*Outage](err)
	return ok
}
