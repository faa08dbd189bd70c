package msg

import "time"

// This file tells callers whether a retry can help. See docs/design/requests.md#answers-that-invite-a-retry.

// Advice tells the direct caller of a request about a retry. It is never stored: it concerns one identity, and
// would be wrong for the next receiver of the error.
type Advice struct {
	Final        bool   // the error is stored under the request's identity, so a retry gets it again
	Refusal      bool   // the server has refused the login, or lacks the kind, handler or path, so an operator can mend the cause
	PauseSeconds uint32 // if not 0, an update has asked for a retry after this time
}

// RetryIn returns the advice to retry after a positive pause, which it rounds up.
func RetryIn(pause time.Duration) Advice {
	return Advice{PauseSeconds: uint32(min((pause-1)/time.Second+1, pauseSecondsMax))}
}

// pauseSecondsMax is the largest pause that every client can parse as a signed number of 32 bits.
const pauseSecondsMax = 1<<31 - 1

// WithAdvice returns a copy of the error with other advice.
func (e *Error) WithAdvice(a Advice) *Error {
	with := *e
	with.Advice = a
	return &with
}

// AsRefusal returns a copy of the error with Advice.Refusal. The error may be nil.
func (e *Error) AsRefusal() *Error {
	if e == nil {
		return nil
	}
	return e.WithAdvice(Advice{Refusal: true})
}

// InvitesRetry reports whether the class says that a request may succeed later.
func (c Class) InvitesRetry() bool { return c == ClassExhausted || c == ClassUnavailable }

// TooManyKeys returns the error for a request beyond KeysMax. It is final, because no retry can succeed. It also
// has CodeResourceExhausted, which was its code up to release 0.4.0.
func TooManyKeys(format string, args ...any) *Error {
	return Invalid(format, args...).With(CodeResourceExhausted)
}
