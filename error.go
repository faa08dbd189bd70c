package holdfast

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service"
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
	ErrCancelled         = systemError(msg.CodeCancelled)         // the request or run was cancelled, or a scope was stopped
	ErrDeadline          = systemError(msg.CodeDeadlineExceeded)  // the request had not begun by its Deadline, or a scope has timed out
	ErrResourceExhausted = systemError(msg.CodeResourceExhausted) // a limit is reached; retryable
	ErrUnavailable       = systemError(msg.CodeUnavailable)       // no server can reply now; retryable
	ErrSuperseded        = systemError(msg.CodeSuperseded)        // newer work has taken its place in a queue with Debounce, or in a stream
	ErrWouldDeadlock     = systemError(msg.CodeWouldDeadlock)     // the request would wait for itself
	ErrErased            = systemError(msg.CodeErased)            // the entity or run was erased; the request does not run again
)

// ErrAlreadyExists matches the [ErrConflict] of a start whose id is taken, and of a promise
// that is complete.
//
// Deprecated: Use [ErrConflict].
var ErrAlreadyExists = NewError(msg.CodeAlreadyExists, Conflict)

// Error is an error with a stable code. Handlers return it to refuse a request; a plain
// error has the code "failed". errors.Is compares codes, so that it matches in other
// processes, too.
//
// A returned error may wrap or join several Errors. The first one, in the order of errors.As,
// decides code, class and detail. Of up to 32 others the receiver gets the codes, for errors.Is.
type Error struct {
	Code    string
	Class   Class
	Message string // a receiver gets U+FFFD for bytes that are not UTF-8
	Detail  []byte // for programs

	cause error `holdfast:"volatile"` // an Error may be a field of a result

	steps []msg.StepNumber `holdfast:"volatile"` // of the step that has ended with it, in a workflow

	private []string `holdfast:"volatile"` // the texts of received panics and plain errors that Message may have

	inTransit bool `holdfast:"volatile"` // see client.Error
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
	return other.Code == e.Code || other.Code == msg.CodeConflict && e.Code == msg.CodeAlreadyExists
}

// Unwrap returns the errors that Withf has wrapped with %w, or the further errors of one that
// was received. At a client errors.As finds a *client.Error in the result, which reports
// whether the request may have run.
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
	for _, arg := range args {
		if err, ok := arg.(error); ok {
			with.private = appendPrivate(slices.Clip(with.private), err)
		}
	}
	if several, ok := text.(interface{ Unwrap() []error }); ok {
		with.cause = errors.Join(several.Unwrap()...)
	}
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
var userErrors = service.Errors{Encode: outcomeOf, Decode: func(e *msg.Error) error { return received(e) },
	Declared: func(err error) error {
		if e := declared(err); e != nil {
			return e
		}
		return nil
	},
	InTransit: func(err error) bool {
		e := declared(err)
		return e != nil && e.inTransit
	}}

// declared returns the first Error in the tree of err, or nil.
func declared(err error) (e *Error) {
	errors.As(err, &e)
	return e
}

// appendCodes appends the codes of all Errors in the tree of err, in the order of errors.As.
func appendCodes(codes []string, err error) []string {
	e, ok := err.(*Error) //nolint:errorlint // this function walks the tree itself
	if custom, has := err.(interface{ As(any) bool }); has && custom.As(&e) && e != nil {
		codes = appendCodes(codes, e)
	} else if ok && e != nil {
		codes = append(codes, e.Code)
	}
	switch node := err.(type) { //nolint:errorlint // likewise
	case interface{ Unwrap() error }:
		codes = appendCodes(codes, node.Unwrap())
	case interface{ Unwrap() []error }:
		for _, branch := range node.Unwrap() {
			codes = appendCodes(codes, branch)
		}
	}
	return codes
}

// errorsOf returns an error that matches each of the codes, or nil if there are none.
func errorsOf(codes []string) error {
	list := make([]error, len(codes))
	for i, code := range codes {
		list[i] = systemError(code)
	}
	return errors.Join(list...)
}

// outcomeOf returns a handler's error as data. Wrapped Errors keep their codes; the
// message is the text of the whole tree, as valid UTF-8.
func outcomeOf(err error) *msg.Error {
	if kept, ok := err.(*service.Kept); ok {
		err = kept.Err
	}
	if paused, ok := err.(*service.Paused); ok { //nolint:errorlint // only the outermost error adds nothing to the text
		err = paused.Err
	}
	e := declared(err)
	if e == nil {
		plain := &msg.Error{Code: msg.CodeFailed, Class: msg.ClassFailed, Message: service.ErrorText(err)}
		return plain.ToValidUTF8()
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
	if first := firstStep(err); first > 0 {
		out.Steps = []msg.StepNumber{first}
	}
	return out.MarkQuotes(appendPrivate(nil, err)...).With(appendCodes(nil, err)...).ToValidUTF8()
}

// appendPrivate appends the private texts of all Errors in the tree of err.
func appendPrivate(texts []string, err error) []string {
	switch node := err.(type) { //nolint:errorlint // this function walks the tree itself
	case *Error:
		if node != nil {
			texts = append(texts, node.private...) // with those of its cause
		}
	case interface{ Unwrap() error }:
		texts = appendPrivate(texts, node.Unwrap())
	case interface{ Unwrap() []error }:
		for _, branch := range node.Unwrap() {
			texts = appendPrivate(texts, branch)
			if isJoinedPlainly(err, branch) {
				texts = append(texts, service.ErrorText(branch))
			}
		}
	}
	return texts
}

// isJoinedPlainly reports whether a branch of an error is a plain error on lines of its own, as errors.Join puts it.
// The application has then not written it into a message for callers.
func isJoinedPlainly(err, branch error) bool {
	if branch == nil || declared(branch) != nil {
		return false
	}
	return strings.Contains("\n"+service.ErrorText(err)+"\n", "\n"+service.ErrorText(branch)+"\n")
}

// privateOf returns Error.private for an error of the system.
func privateOf(e *msg.Error) []string {
	if _, private := e.Split(true); private != "" {
		return []string{private}
	}
	return nil
}

// firstStep returns the earliest step of a workflow whose error is in the tree of err, or 0.
func firstStep(err error) (first msg.StepNumber) {
	var branches []error
	switch node := err.(type) { //nolint:errorlint // this function walks the tree itself
	case *Error:
		if node != nil && len(node.steps) > 0 {
			first = node.steps[0]
		}
		branches = []error{node.Unwrap()}
	case interface{ Unwrap() error }:
		branches = []error{node.Unwrap()}
	case interface{ Unwrap() []error }:
		branches = node.Unwrap()
	}
	for _, branch := range branches {
		if step := firstStep(branch); first == 0 || step > 0 && step < first {
			first = step
		}
	}
	return first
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
	return &Error{Code: e.Code, Class: Class(e.Class), Message: e.Message, Detail: e.Detail, cause: errorsOf(e.Also), steps: e.Steps, private: privateOf(e)}
}

// arrived returns an error of a connection as an [Error], and any other as it is. If the
// caller's context has ended, ended is its error, and part of the result.
func arrived(err, ended error) error {
	var e *client.Error
	if !errors.As(err, &e) {
		return err
	}
	private := privateOf(&msg.Error{Code: e.Code, Class: msg.Class(e.Class), Message: e.Message})
	return &Error{Code: e.Code, Class: Class(e.Class), Message: e.Message, Detail: e.Detail, cause: errors.Join(err, ended, errorsOf(e.Also)),
		private: private, inTransit: e.InTransit}
}
