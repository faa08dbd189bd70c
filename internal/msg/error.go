package msg

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/internal/base/excerpt"
)

// Class tells transports how to present an error.
type Class uint8

// The classes. Their numbers are on the wire and never change.
const (
	ClassFailed Class = iota
	ClassInvalidArgument
	ClassNotFound
	ClassConflict
	ClassDenied
	ClassExhausted
	ClassUnavailable
)

// Codes of errors that the system itself makes. Handlers choose codes and classes
// of their own.
const (
	CodeInvalidArgument   = "invalid_argument"
	CodeNotFound          = "not_found"
	CodeConflict          = "conflict"
	CodePayloadTooLarge   = "payload_too_large"
	CodeUnprocessable     = "unprocessable"
	CodeFailed            = "failed"
	CodePanic             = "panic"
	CodeQuarantined       = "quarantined"
	CodeDenied            = "denied"
	CodeUnauthenticated   = "unauthenticated"
	CodeMethodNotAllowed  = "method_not_allowed"
	CodeCancelled         = "cancelled"
	CodeResourceExhausted = "resource_exhausted"
	CodeDeadlineExceeded  = "deadline_exceeded"
	CodeUnavailable       = "unavailable"
	CodeUnhandled         = "unhandled"  // a machine has no reaction to the message, or a run has ended without receiving a request
	CodeUnanswered        = "unanswered" // a run has not replied to a request, which may have had its effect
	CodeWouldDeadlock     = "would_deadlock"
	CodeSuperseded        = "superseded" // newer work has taken its place in a queue with a debounce
	CodeErased            = "erased"     // an operator has erased the target of the request
)

// CodeAlreadyExists is a special case of CodeConflict. The system adds it to Error.Also; old
// journals have it as Error.Code.
const CodeAlreadyExists = "already_exists"

// CodeMemoryShort is a special case of CodeResourceExhausted, which the system adds to Error.Also.
// The request was no repeat of an accepted one, and has changed nothing.
const CodeMemoryShort = "memory_short"

// CodeOverloaded is another such case: the call would have missed its deadline.
const CodeOverloaded = "overloaded"

// OverloadPause is the least time for which a client waits after CodeOverloaded. It is that of Retry-After.
const OverloadPause = time.Second

// Overloaded returns the error with CodeOverloaded.
func Overloaded() *Error {
	return Errorf(CodeResourceExhausted, "the server is too busy to reply before the deadline: try again later, or allow more time").With(CodeOverloaded)
}

// trait is what follows from the code of an error.
type trait struct {
	code      string
	class     Class
	status    int  // of HTTP
	retryable bool // the same request may succeed later
	unknown   bool // the request may have been processed, or be in progress
}

// traits lists all codes of the system. The first code of a class has the status of
// the class.
var traits = [...]trait{
	{CodeFailed, ClassFailed, 500, false, false},
	{CodePanic, ClassFailed, 500, false, false},
	{CodeQuarantined, ClassFailed, 500, false, false},
	{CodeUnhandled, ClassFailed, 500, false, false},
	{CodeInvalidArgument, ClassInvalidArgument, 400, false, false},
	{CodeMethodNotAllowed, ClassInvalidArgument, 405, false, false},
	{CodePayloadTooLarge, ClassInvalidArgument, 413, false, false},
	{CodeUnprocessable, ClassInvalidArgument, 422, false, false},
	{CodeNotFound, ClassNotFound, 404, false, false},
	{CodeConflict, ClassConflict, 409, false, false},
	{CodeWouldDeadlock, ClassConflict, 409, false, false},
	{CodeSuperseded, ClassConflict, 409, false, false},
	{CodeErased, ClassConflict, 409, false, false},
	{CodeUnanswered, ClassConflict, 409, false, false},
	{CodeCancelled, ClassConflict, 409, false, true},
	{CodeDenied, ClassDenied, 403, false, false},
	{CodeUnauthenticated, ClassDenied, 401, false, false},
	{CodeResourceExhausted, ClassExhausted, 429, true, false},
	{CodeUnavailable, ClassUnavailable, 503, true, true},
	{CodeDeadlineExceeded, ClassUnavailable, 504, false, true},
}

// traitOf finds a code of the system. The zero trait, of an application's code, is
// that of a final answer.
func traitOf(code string) (t trait, ok bool) {
	for i := range traits {
		if traits[i].code == code {
			return traits[i], true
		}
	}
	return t, false
}

// ClassOf returns the class of a code of the system.
func ClassOf(code string) Class {
	t, _ := traitOf(code)
	return t.class
}

// Error is an error as data: an outcome of a handler, or a refusal or fault of
// the system. Two errors are the same kind if their codes are equal.
type Error struct {
	Code  string
	Class Class

	// Unapplied says that a message, signal or start from another application has failed without any effect. Its key
	// keeps that error, and the dead letter is the sender's.
	Unapplied bool `json:"-"`

	Impact Impact `json:"-"` // of the step that has ended with it

	// PrivateFrom is one more than the length of the public part of Message; 0 means that it is not recorded. See Split.
	PrivateFrom uint32 `json:"-"`

	Message string
	Detail  []byte
	Also    []string     // codes of the errors that it wraps or is joined with; they decide nothing
	Steps   []StepNumber `json:"-"` // of a run: the steps whose errors its function and its compensations have returned

	// Log has the last lines that the failed attempt has logged, and the place of a panic. It is private, and only shown.
	Log string `json:"-"`

	// Of the activity or local step that has ended with it; see OfTask.
	Token  TaskToken `json:"-"` // that a repeat of the step should have; may be zero
	Stored bool      `json:"-"` // it has passed on the stored answer to one of its requests

	Compensations Compensations `json:"-"` // of the run that has ended with it

	Advice Advice `json:"-"`
}

// ErrorLogBytesMax bounds Error.Log: about forty lines. Each record of a failing task contains it.
const ErrorLogBytesMax = 4 << 10

// AlsoMax bounds Error.Also. Its codes differ from each other, and few programs declare as many.
const AlsoMax = 32

// Has reports whether code is the code of the error, or one of its further codes.
func (e *Error) Has(code string) bool { return e.Code == code || slices.Contains(e.Also, code) }

// With returns a copy that has further codes, as many as AlsoMax allows. No code can set Unapplied.
func (e *Error) With(codes ...string) *Error {
	with := *e
	with.Also = slices.Clip(e.Also)
	for _, code := range codes {
		if code != "" && code != codeUnapplied && !with.Has(code) && len(with.Also) < AlsoMax {
			with.Also = append(with.Also, code)
		}
	}
	return &with
}

// AsUnapplied returns a copy with Unapplied.
func (e *Error) AsUnapplied() *Error {
	unapplied := *e
	unapplied.Unapplied = true
	return &unapplied
}

// Wrapping returns a copy that also has the codes and the log of cause, which may be nil. It leaves out
// CodeFailed, the code of errors without one.
func (e *Error) Wrapping(cause *Error) *Error {
	if cause == nil {
		return e
	}
	if cause.Code != CodeFailed {
		e = e.With(cause.Code)
	}
	e = e.With(cause.Also...)
	e.Log = cause.Log
	return e
}

// Errorf returns an Error with a code of the system. Its class follows from the
// code. Its message is bounded UTF-8, so an argument may be an input of any size. It is private from the
// first argument on that is Private, or from the private part of an *Error.
func Errorf(code, format string, args ...any) *Error {
	e := &Error{Code: code, Class: ClassOf(code), Message: excerpt.Of(fmt.Sprintf(format, args...))}
	if !e.IsPlain() {
		e.PrivateFrom = privateFrom(e.Message, format, args)
	}
	return e.ToValidUTF8()
}

// ToValidUTF8 returns the error, which may be nil, with U+FFFD for the invalid bytes of its message. A workflow can then
// pass that text to a step. Call it before the error is recorded, and never on a recorded one: a run may have recorded
// that the text was refused.
func (e *Error) ToValidUTF8() *Error {
	if e == nil || utf8.ValidString(e.Message) {
		return e
	}

	// The repair changes lengths, so the two parts are repaired separately, and their border moves with them.
	public, private := e.Split(true)
	public = strings.ToValidUTF8(public, "\uFFFD")

	valid := *e
	valid.Message = public + strings.ToValidUTF8(private, "\uFFFD")
	if e.PrivateFrom > 0 {
		valid.PrivateFrom = uint32(len(public)) + 1
	}
	return &valid
}

// Invalid returns an Error with CodeInvalidArgument.
func Invalid(format string, args ...any) *Error { return Errorf(CodeInvalidArgument, format, args...) }

// NotFound returns an Error with CodeNotFound.
func NotFound(format string, args ...any) *Error { return Errorf(CodeNotFound, format, args...) }

func (e *Error) Error() string {
	if e.Message == "" {
		return e.Code
	}
	return e.Code + ": " + e.Message
}

// Retryable reports whether the same request may succeed later. An application's
// error is final.
func (e *Error) Retryable() bool {
	t, _ := traitOf(e.Code)
	return t.retryable && !e.Advice.Final
}

// Unknown reports whether the request may have been processed, or be in progress,
// although it was answered with the error.
func (e *Error) Unknown() bool {
	t, _ := traitOf(e.Code)
	return t.unknown && !e.Advice.Final
}

// HTTPStatus returns the status of an HTTP answer with the error.
func (e *Error) HTTPStatus() int {
	byClass := e.Code == CodeUnanswered // programs for earlier releases may declare that code
	if t, ok := traitOf(e.Code); ok && !byClass {
		return t.status
	}
	for i := range traits {
		if traits[i].class == e.Class {
			return traits[i].status
		}
	}
	return traits[0].status
}

// ClassOfStatus returns the class that an HTTP status stands for. It is ClassFailed
// for a status that no Error has.
func ClassOfStatus(status int) Class {
	for i := range traits {
		if traits[i].status == status {
			return traits[i].class
		}
	}
	if status == 502 { // of a proxy
		return ClassUnavailable
	}
	return ClassFailed
}
