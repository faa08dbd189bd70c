package holdfast

import (
	"errors"
	"fmt"
	"strings"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/service"
)

// Class maps an error to the codes of transports. For HTTP they are 500, 400, 404, 409,
// 403, 429 and 503, in the order of the constants.
type Class int

// The classes of errors.
const (
	Failed          = Class(msg.ClassFailed)
	InvalidArgument = Class(msg.ClassInvalidArgument)
	NotFound        = Class(msg.ClassNotFound)
	Conflict        = Class(msg.ClassConflict)
	Denied          = Class(msg.ClassDenied)
	Exhausted       = Class(msg.ClassExhausted)
	Unavailable     = Class(msg.ClassUnavailable)
)

// The errors of the system. Match them with errors.Is, which compares codes. After a
// retryable error the same request may succeed later.
var (
	ErrInvalidArgument   = systemError(msg.CodeInvalidArgument)   // the request is invalid
	ErrNotFound          = systemError(msg.CodeNotFound)          // no such entity, kind, handler or invocation
	ErrConflict          = systemError(msg.CodeConflict)          // it contradicts the present state
	ErrUnprocessable     = systemError(msg.CodeUnprocessable)     // the idempotency key was used with another input
	ErrTooLarge          = systemError(msg.CodePayloadTooLarge)   // a body or state exceeds its limit
	ErrDenied            = systemError(msg.CodeDenied)            // the caller has no permission
	ErrUnauthenticated   = systemError(msg.CodeUnauthenticated)   // the login is missing or invalid
	ErrFailed            = systemError(msg.CodeFailed)            // the handler returned an error without a code
	ErrPanic             = systemError(msg.CodePanic)             // the handler panicked
	ErrQuarantined       = systemError(msg.CodeQuarantined)       // the input has ended its process too often
	ErrCancelled         = systemError(msg.CodeCancelled)         // the request or run was cancelled
	ErrDeadline          = systemError(msg.CodeDeadlineExceeded)  // the request had not begun by its Deadline
	ErrResourceExhausted = systemError(msg.CodeResourceExhausted) // a limit is reached; retryable
	ErrUnavailable       = systemError(msg.CodeUnavailable)       // no server can reply now; retryable
	ErrWouldDeadlock     = systemError(msg.CodeWouldDeadlock)     // the request would wait for itself
)

// ErrAlreadyExists matches the [ErrConflict] of a start whose id is taken, and of a promise
// that is complete.
//
// Deprecated: Use [ErrConflict].
var ErrAlreadyExists = NewError("already_exists", Conflict)

// Error is an error with a stable code. Handlers return it to refuse a request; a plain
// error has the code "failed". errors.Is compares codes, so that it matches in other
// processes, too.
type Error struct {
	Code    string
	Class   Class
	Message string
	Detail  []byte // for programs

	cause error
}

// NewError declares an error, usually as a package variable.
func NewError(code string, class Class) *Error { return &Error{Code: code, Class: class} }

// systemError returns an error with a code of the system and the class of the code.
func systemError(code string) *Error { return NewError(code, Class(msg.ClassOf(code))) }

// Error returns the code and the message.
func (e *Error) Error() string {
	if e == nil { // a nil pointer in an interface, so err != nil
		return "a nil *holdfast.Error was returned as an error; return nil itself"
	}
	if e.Message == "" {
		return e.Code
	}
	return e.Code + ": " + e.Message
}

// Is reports whether target is an Error with the same code.
func (e *Error) Is(target error) bool {
	other, ok := target.(*Error)
	if !ok || e == nil || other == nil {
		return false
	}
	conflicts := func(code string) bool { return code == msg.CodeConflict || code == "already_exists" }
	return other.Code == e.Code || conflicts(other.Code) && conflicts(e.Code)
}

// Unwrap returns the error that Withf has wrapped with %w. At a client that is a
// *client.Error, which reports whether the request may have run.
func (e *Error) Unwrap() error {
	if e == nil {
		return nil
	}
	return e.cause
}

// Withf returns a copy with a message, formatted as by fmt.Errorf.
func (e *Error) Withf(format string, args ...any) *Error {
	text := fmt.Errorf(format, args...)
	with := *e
	with.Message, with.cause = text.Error(), errors.Unwrap(text)
	return &with
}

// Keep makes a handler return err to its caller although its turn commits, with its
// changes and messages. Keep(nil) is nil.
func Keep(err error) error {
	if err == nil {
		return nil
	}
	return &service.Kept{Err: err}
}

// userErrors converts between the errors of users and those of the system.
var userErrors = service.Errors{Encode: outcomeOf, Decode: func(e *msg.Error) error { return received(e) }}

// outcomeOf returns a handler's error as data. A wrapped Error keeps its code; the
// message is the text of the whole chain.
func outcomeOf(err error) *msg.Error {
	if kept, ok := err.(*service.Kept); ok {
		err = kept.Err
	}
	var e *Error
	if !errors.As(err, &e) || e == nil {
		return &msg.Error{Code: msg.CodeFailed, Class: msg.ClassFailed, Message: service.ErrorText(err)}
	}
	out := &msg.Error{Code: e.Code, Class: msg.Class(e.Class), Message: e.Message, Detail: e.Detail}
	if error(e) != err {
		out.Message = service.ErrorText(err)
	}
	if out.Code == "" {
		out.Code = msg.CodeFailed
	}
	if out.Message == "" { // for callers that do not know the code
		out.Message = strings.ReplaceAll(out.Code, "_", " ")
	}
	return out
}

// received returns an error of the system as an [Error], and any other as it is.
func received(err error) error {
	e, ok := err.(*msg.Error)
	switch {
	case !ok:
		return err
	case e == nil:
		return nil
	}
	return &Error{Code: e.Code, Class: Class(e.Class), Message: e.Message, Detail: e.Detail}
}

// arrived returns an error of a connection as an [Error], and any other as it is. If the
// caller's context has ended, ended is its error, and part of the result.
func arrived(err, ended error) error {
	var e *client.Error
	if !errors.As(err, &e) {
		return err
	}
	return &Error{Code: e.Code, Class: Class(e.Class), Message: e.Message, Detail: e.Detail, cause: errors.Join(err, ended)}
}
