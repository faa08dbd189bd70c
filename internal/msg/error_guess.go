package msg

import (
	"cmp"
	"math"
	"strings"
)

// This file has all guesses from the texts of errors. They stand in for facts that are missing, because an earlier
// release has written the error, or because the code has kept only its text. See docs/design/restarts.md#recorded-facts.

// Earlier releases gave these errors no impact, so the texts must not change.
const (
	unencodedPrefix = "encode the output, a "           // the result of an attempt has no encoding
	operatorPrefix  = "an operator has ended activity " // in its first attempt
)

func (e *Error) seemsUnencoded() bool { return strings.HasPrefix(e.Message, unencodedPrefix) }

// SeemsEndedByOperator reports whether the error has the text of an activity that an operator has ended.
func (e *Error) SeemsEndedByOperator() bool { return strings.HasPrefix(e.Message, operatorPrefix) }

// SeemsPartOf reports whether the failure of a run contains the text of the error, which may be nil.
func (e *Error) SeemsPartOf(failure string) bool {
	return e != nil && strings.Contains(failure, e.guessText())
}

func (e *Error) guessText() string { return cmp.Or(e.Message, e.Code) }

// FailedRun has the errors of a run that does not record which step has failed it.
type FailedRun struct {
	Failure string     // the whole text of its error
	Message string     // of that error
	Errors  []*Error   // of its steps, from step 1; nil for a step that has not failed
	Last    StepNumber // of its function
}

// GuessStep returns the step that has probably failed the run, or 0: the last one whose error is in that of the run,
// or else the last one of the function if it has failed. A compensation adds its error at the end of the text, so an
// earlier place there wins.
func (f FailedRun) GuessStep() (number StepNumber) {
	best := math.MaxInt
	for n, err := range f.Errors {
		if err == nil {
			continue
		}
		at := StepNumber(n + 1)
		if place := strings.Index(f.Failure, err.guessText()); (place >= 0 && place <= best) || (number == 0 && at == f.Last) {
			number, best = at, place
		}
	}
	if number == 0 {
		return 0
	}
	return f.firstAlike(number)
}

// firstAlike returns the earliest step up to last with the same error, for as many as the run's error repeats that text.
func (f FailedRun) firstAlike(last StepNumber) StepNumber {
	first, text := last, f.Errors[last-1].guessText()
	left := strings.Count(f.Message, text) - 1
	for n := last - 1; n > 0 && left > 0; n-- {
		if err := f.Errors[n-1]; err != nil && err.guessText() == text {
			first = n
			left--
		}
	}
	return first
}

// quoteOpenings are the words after which earlier releases quoted another error, or the reason of a fault.
var quoteOpenings = []string{"; compensation: ", "; cleanup: ", "; it was ", " takes no calls until it is resumed: "}

// guessPublic returns the length of the public part of an error without a record. In doubt, a text is private.
func (e *Error) guessPublic(outcome bool) int {
	if (outcome && (e.Code == CodeDeadlineExceeded || e.Code == CodeUnavailable)) || (e.Code == CodeTerminal && e.Class == ClassFailed) {
		return 0
	}

	n := len(e.Message)
	for _, opening := range quoteOpenings {
		if at := strings.Index(e.Message[:n], opening); at >= 0 {
			n = at + len(opening)
		}
	}
	return n
}
