package msg

import (
	"fmt"
	"slices"
	"strings"
)

// This file records which part of an error's message is private: the text of a panic, a plain error or
// a fault, which may contain secrets. See docs/design/access.md#redacting-replies.

// Private is a text that Errorf records as private.
type Private string

// CodeTerminal is the code of the failure of a service's handler.
const CodeTerminal = "terminal"

// IsPlain reports whether the code says that the whole error is private.
func (e *Error) IsPlain() bool {
	return e.Code == CodeFailed || e.Code == CodePanic || e.Code == CodeQuarantined
}

// Split returns the beginning of the message that every caller may read, and the private rest. Outcome
// is false for the refusal of a request, which cannot come from an earlier release's data.
func (e *Error) Split(outcome bool) (public, private string) {
	var n int
	switch {
	case e.IsPlain():
	case e.PrivateFrom > 0:
		n = min(int(e.PrivateFrom-1), len(e.Message))
	default:
		n = e.guessPublic(outcome)
	}
	return e.Message[:n], e.Message[n:]
}

// MarkQuotes records that the message is private from the first of some private texts on, and public if it has none
// of them. It is for a new error whose message an application has composed, and returns that error.
func (e *Error) MarkQuotes(private ...string) *Error {
	n := len(e.Message)
	for _, text := range private {
		if at := strings.Index(e.Message, text); at >= 0 && text != "" {
			n = min(n, at)
		}
	}
	if !e.IsPlain() && (n < len(e.Message) || e.guessPublic(true) < n) { // most errors need no record
		e.PrivateFrom = uint32(n) + 1
	}
	return e
}

// Quote appends an opening and the text of another error to the message of a new error. It cuts that text after limit bytes.
func (e *Error) Quote(opening string, other *Error, limit int) {
	public, private := e.Split(true)
	e.Message += opening + Shortened(other.Error(), limit)
	if private == "" {
		quoted, _ := other.publicText()
		public += opening + quoted
	}
	e.PrivateFrom = uint32(min(len(public), len(e.Message))) + 1
}

// publicText returns Error without its private end, and reports whether it has one.
func (e *Error) publicText() (text string, cut bool) {
	_, private := e.Split(true)
	return strings.TrimSuffix(e.Error(), private), private != ""
}

// privateFrom returns Error.PrivateFrom for a message of Errorf. It formats the message again with each private
// text left out: the first difference is the beginning of the private part, also in an excerpt.
func privateFrom(message, format string, args []any) uint32 {
	var public []any
	for n, arg := range args {
		text, cut := "", false
		switch arg := arg.(type) {
		case Private:
			cut = arg != ""
		case *Error:
			if arg != nil {
				text, cut = arg.publicText()
			}
		}
		if !cut {
			continue
		}

		if public == nil {
			public = slices.Clone(args)
		}
		public[n] = text + "\x00"
	}
	if public == nil {
		return 0
	}

	without, n := fmt.Sprintf(format, public...), 0
	for n < min(len(without), len(message)) && without[n] == message[n] {
		n++
	}
	return uint32(n) + 1
}
