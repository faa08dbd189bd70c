// Package readerr marks the errors of requests that change nothing. An activity that returns such an error has left
// no change in doubt, even if the request has no answer (docs/adr/0232).
//
// The mark has no exported field or method, so a public error type can embed it without gaining a name.
package readerr

// Mark is the part of an error that records whether its request was a read. The zero value means that it was not.
type Mark struct{ isSet bool }

func (m *Mark) mark() *Mark { return m }

// Markable is an error that embeds a Mark.
type Markable interface {
	error
	mark() *Mark
}

// Set marks an error. Only its creator may do so, before another goroutine has it.
func Set(err Markable) { err.mark().isSet = true }

// IsSet reports whether an error is marked.
func IsSet(err Markable) bool { return err.mark().isSet }
