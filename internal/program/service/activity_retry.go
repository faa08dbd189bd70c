package service

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/attempt"
)

// This file lets an update ask for a retry, and recognises the retries of an activity that cannot help.

// ofUpdate returns the conversions for an update, whose errors keep the pause of RetryAfter. The engine decides
// whether the caller can retry, and removes the pause otherwise.
func (e Errors) ofUpdate() Errors {
	update := e
	update.Encode = func(err error) *msg.Error {
		failure := e.Encode(err)
		if !failure.Class.InvitesRetry() {
			return failure
		}

		// A pause around a mere cause must not free the key: the deciding error may mean "sold out".
		paused, ok := errors.AsType[*Paused](err)
		if !ok || e.Declared(paused) != e.Declared(err) { //nolint:errorlint // it must be the very error
			return failure
		}
		return failure.WithAdvice(msg.RetryIn(paused.Pause))
	}
	return update
}

// StoredAnswer is a cause of an error that an attempt has received as a stored answer. Its value is that of
// msg.TaskOutcome.Stored.
type StoredAnswer uint32

// StoredAnswerTo returns the StoredAnswer for the names that identify a request. It is never 0.
func StoredAnswerTo(names ...string) StoredAnswer {
	sum := msg.FingerprintOf(names...)
	return StoredAnswer(binary.BigEndian.Uint32(sum[:]) | 1)
}

// Error implements error.
func (StoredAnswer) Error() string { return "the answer is stored, so a retry gets it again" }

// Joined errors. The errors that an attempt has joined decide whether another attempt can help.

// storedAdvice follows the message of a stored refusal that ends an activity.
const storedAdvice = "; this answer is stored, so the activity is not retried: an update that means \"later\" returns holdfast.RetryAfter"

// reasonsOf returns the errors that err is made of, in the order of errors.As. It does not look into a declared error.
func (e Errors) reasonsOf(err error) (reasons []error) {
	if e.Declared(err) == nil || e.Declared(err) == err { //nolint:errorlint // it must be the very error
		return []error{err}
	}

	switch node := err.(type) { //nolint:errorlint // this function walks the tree itself
	case interface{ Unwrap() error }:
		reasons = e.reasonsOf(node.Unwrap())
	case interface{ Unwrap() []error }:
		for _, branch := range node.Unwrap() {
			reasons = append(reasons, e.reasonsOf(branch)...)
		}
	}

	// An error with a method As can be declared without having such a branch.
	if !slices.ContainsFunc(reasons, func(reason error) bool { return e.Declared(reason) != nil }) {
		return []error{err}
	}
	return reasons
}

// decidingReasons is reasonsOf without the waits that the code has cancelled itself, as an errgroup does after its
// first error. They stay if there is no other reason.
func (e Errors) decidingReasons(err error) []error {
	all := e.reasonsOf(err)
	others := slices.DeleteFunc(slices.Clone(all), func(reason error) bool {
		return errors.Is(reason, context.Canceled) && (e.Declared(reason) == nil || e.Encode(reason).Code == msg.CodeCancelled)
	})
	if len(others) == 0 {
		return all
	}
	return others
}

// invitesRetry reports whether some reasons ask for another attempt. The first answer decides. An error without
// a code is a fault, although it has the code "failed" as data, and so is one in transit.
func (e Errors) invitesRetry(reasons []error) bool {
	for _, reason := range reasons {
		if e.Declared(reason) != nil && !e.InTransit(reason) {
			return e.Encode(reason).Class.InvitesRetry()
		}
	}
	return true
}

// comeAgain reports whether no retry can change any of the reasons, because each is stored under an automatic key or is final.
func (e Errors) comeAgain(reasons []error) bool {
	return !slices.ContainsFunc(reasons, func(reason error) bool {
		if stored, ok := errors.AsType[*attempt.StoredRefusal](reason); ok {
			return !stored.ComesAgain()
		}
		return e.invitesRetry([]error{reason})
	})
}
