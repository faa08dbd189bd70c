package msg

import (
	"fmt"
	"strconv"
	"strings"
)

// This file has the errors whose words decide something, each constructor beside its predicate
// (docs/design/code-structure.md#error-codes-and-error-texts). The words are in journals, or reach clients and nodes of other releases, so
// they are a format: the golden texts in error_wording_test.go must match for ever. A new decision gets a code in Error.Also, and no words.

// Special cases of other codes, which the system adds to Error.Also. Release 0.4.0 has only their words.
const (
	CodeParked            = "parked"             // of CodeUnavailable
	CodeViewRebuilding    = "view_rebuilding"    // of CodeUnavailable
	CodeCompactionPending = "compaction_pending" // of CodeConflict
	CodeUnknownName       = "unknown_name"       // of CodeNotFound
)

// says reports whether an error, which may be nil, has a code and some words.
func (e *Error) says(code, words string) bool {
	return e != nil && e.Code == code && strings.Contains(e.Message, words)
}

// isCase reports whether an error, which may be nil, is a special case of a code: by its further code, or else by its words.
func (e *Error) isCase(code, special, words string) bool {
	return (e != nil && e.Code == code && e.Has(special)) || e.says(code, words)
}

// ErasedError returns the error of a request whose target, which is zero if it is unknown, was erased.
func ErasedError(target Ref) *Error {
	if target.Kind == "" {
		return Errorf(CodeErased, "the answer was erased: the request does not run again")
	}
	return Errorf(CodeErased, "%s was erased: the request does not run again", target)
}

// IsErased reports whether an erasure has made the answer. It is false if a handler has passed on the error of another target.
func (a *Answer) IsErased() bool {
	return a.Err != nil && a.Err.Code == CodeErased && len(a.Err.Detail) == 0 && a.Err.Message == ErasedError(a.Target).Message
}

const existsWords = " already exists"

// StartConflict returns the error of a start whose id has a run. The rest continues the sentence.
func StartConflict(id Ref, rest string) *Error {
	return Errorf(CodeConflict, "%s%s %s", id, existsWords, rest)
}

// ConcealedStartConflict returns StartConflict for a caller who may not read the run. No journal has it.
func ConcealedStartConflict(id Ref) *Error {
	return Errorf(CodeConflict, "%s%s, and this start conflicts with it: use another id", id, existsWords)
}

// IsStartConflict reports whether an error is the StartConflict of an id. No code tells that: a run may fail with that of its own child.
func IsStartConflict(e *Error, id Ref) bool {
	return e != nil && e.Code == CodeConflict && strings.HasPrefix(e.Message, id.String()+existsWords+" ")
}

// LaterWork is work that can fail after the function of a run has failed.
type LaterWork string

// The values of LaterWork.
const (
	LaterCompensation LaterWork = "compensation"
	LaterCleanup      LaterWork = "cleanup"
)

// quotesCompensation reports whether the message of a run's error includes that of a compensation.
func quotesCompensation(e *Error) bool {
	return strings.Contains(e.Message, LaterCompensation.Opening())
}

// Opening returns the words between the error of a run and that of the later work.
func (w LaterWork) Opening() string { return "; " + string(w) + ": " }

// HasFailedAgain reports whether an error has an Opening. Only the words show that if both have one code.
func HasFailedAgain(e *Error) bool {
	return quotesCompensation(e) || strings.Contains(e.Message, LaterCleanup.Opening())
}

const notBegunWords = " has not begun"

// NotBegun returns the error of a query to a run that is scheduled or queued.
func NotBegun(run Ref, status string) *Error {
	return NotFound("%s%s: it is %s", run, notBegunWords, status)
}

// IsNotBegun reports whether an error is that of NotBegun.
func IsNotBegun(e *Error) bool { return e.says(CodeNotFound, notBegunWords) }

const absentWords = " was deleted"

// Absent returns the error of a read of an entity without a state.
func Absent(entity Ref) *Error {
	return NotFound("%s does not exist: it was never used, or it%s", entity, absentWords)
}

// IsAbsent reports whether a message is that of Absent, and not about an unknown kind or path.
func IsAbsent(message string) bool { return strings.HasSuffix(message, absentWords) }

// NoStep returns the error of a restart from a step that a run does not have.
func NoStep(step, steps StepNumber) *Error {
	return Invalid("the run has no step %d: it has %d steps", step, steps)
}

const (
	mismatchWords = " does not match its journal: "
	acceptWords   = "holdfast workflow accept"
)

// Mismatch returns the reason for which a run is parked whose code differs from its journal.
func Mismatch(run Ref, difference string) string {
	return fmt.Sprintf("workflow %v%s%s", run, mismatchWords, difference)
}

// IsMismatch reports whether a text has a reason of Mismatch.
func IsMismatch(text string) bool { return strings.Contains(text, mismatchWords) }

// MismatchStep returns the step with which the difference in such a reason begins, or 0.
func MismatchStep(reason string) (step uint64) {
	_, difference, _ := strings.Cut(reason, mismatchWords)
	_, _ = fmt.Sscanf(strings.TrimPrefix(difference, "the run waited before "), "step %d", &step) // other differences have no step
	return step
}

// RollBackWords begin the advice in a reason of Mismatch.
const RollBackWords = "; deploy the earlier code"

// Acceptable adds to a reason of Mismatch that an operator can accept it.
func Acceptable(reason string) string {
	return reason + RollBackWords + ", or accept the difference with: " + acceptWords
}

// IsAcceptable reports whether a reason is one of Acceptable.
func IsAcceptable(reason string) bool { return strings.HasSuffix(reason, acceptWords) }

// ParkedError returns the error of a call to a parked entity.
func ParkedError(entity Ref, reason string) *Error {
	return Errorf(CodeUnavailable, "%s is parked and takes no calls until it is resumed: %s", entity, Private(reason)).With(CodeParked)
}

// IsParked reports whether an error is that of ParkedError.
func IsParked(e *Error) bool { return e.isCase(CodeUnavailable, CodeParked, "is parked") }

// ViewRebuilding returns the error of a search in a view that is not complete.
func ViewRebuilding(view string) *Error {
	return Errorf(CodeUnavailable, "view %s is being rebuilt: wait, or ask for stale rows; holdfast view show has the progress", view).With(CodeViewRebuilding)
}

// IsViewRebuilding reports whether an error is that of ViewRebuilding.
func IsViewRebuilding(e *Error) bool {
	return e.isCase(CodeUnavailable, CodeViewRebuilding, "holdfast view")
}

// CompactionPending returns the error of a compaction that the server tries again.
func CompactionPending(group int, cause error) *Error {
	return Errorf(CodeConflict, "log group %d is not compacted yet: %v; the server keeps trying, and holdfast compact --resume waits for it", group, cause).With(CodeCompactionPending)
}

// IsCompactionPending reports whether an error is that of CompactionPending.
func IsCompactionPending(e *Error) bool {
	return e.isCase(CodeConflict, CodeCompactionPending, "--resume")
}

const unknownWords = "there is no "

// UnknownName returns the error for a name that no queue, source, sink or the like has.
func UnknownName(noun, name, advice string) *Error {
	return NotFound("%s%s %.100q: %s", unknownWords, noun, name, advice).With(CodeUnknownName)
}

// IsUnknownName reports whether an error is the UnknownName of a name.
func IsUnknownName(e *Error, name string) bool {
	return e.says(CodeNotFound, strconv.Quote(name)) && (e.Has(CodeUnknownName) || strings.HasPrefix(e.Message, unknownWords))
}

const limitWords = "raise its limit"

// MemoryShort returns the error of a partition that refuses new work.
func MemoryShort() *Error {
	return Errorf(CodeResourceExhausted, "the server is short of memory and has refused new work: delete data, or %s", limitWords).With(CodeMemoryShort)
}

// NoMemoryForBody returns the error of a large request that the server drops because others arrive with it.
func NoMemoryForBody() *Error {
	return Errorf(CodeResourceExhausted, "the server is short of memory for the large requests in progress: "+
		"send this one again later, or raise the server's limit (--memory-bytes)").With(CodeMemoryShort)
}

// NamesNoLimit reports whether an error is that of MemoryShort, and no server has added the flag of the limit.
func NamesNoLimit(e *Error) bool { return strings.HasSuffix(e.Message, limitWords) }

// Unanswered returns the error of an attempt to which another application has not answered.
func Unanswered(application string, cause error) *Error {
	return Errorf(CodeUnavailable, "application %s: %v", application, cause)
}

// CauseOfUnanswered returns the message of such an error without the name of the application.
func CauseOfUnanswered(message, application string) string {
	return strings.TrimPrefix(message, "application "+application+": ")
}
