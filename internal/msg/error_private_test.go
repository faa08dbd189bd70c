package msg

import (
	"strings"
	"testing"
)

func TestErrorsKnowTheirPrivatePart(t *testing.T) {
	plain := Errorf(CodeFailed, "secret")
	declared := func(text string) *Error { return &Error{Code: "declined", Class: ClassConflict, Message: text} }
	quote := func(e, other *Error) *Error {
		e.Quote("; compensation: ", other, 100)
		return e
	}
	_, tooLarge := Limited("activity", "a", Payload{}, Errorf(CodePanic, "secret, and more"), 10)
	for name, c := range map[string]struct {
		err    *Error
		public string
	}{
		"a plain error":               {plain, ""},
		"a declared error":            {declared("no"), "no"},
		"a fault":                     {Errorf(CodeUnavailable, "%s: %s", "cart/1", Private("secret")), "cart/1: "},
		"a quoted plain error":        {Errorf(CodeCancelled, "stopped: %v; sorry", plain), "stopped: failed: "},
		"a quoted declared error":     {Errorf(CodeCancelled, "stopped: %v", declared("no")), "stopped: declined: no"},
		"a quote in a quote":          {Errorf(CodeConflict, "a: %v", Errorf(CodeCancelled, "b: %v", plain)), "a: cancelled: b: failed: "},
		"a quote in an excerpt":       {Errorf(CodeConflict, "%s%s", strings.Repeat("x", 5000), Private("secret")), strings.Repeat("x", 500)},
		"a plain compensation":        {quote(declared("no"), plain), "no; compensation: failed: "},
		"a declared compensation":     {quote(declared("no"), declared("late")), "no; compensation: declined: late"},
		"a compensation after it":     {quote(quote(declared("no"), plain), declared("late")), "no; compensation: failed: "},
		"a large panic":               {tooLarge, strings.TrimSuffix(tooLarge.Message, "secret, and more")},
		"a quote by the application":  {declared("pay: secret!").MarkQuotes("other", "secret"), "pay: "},
		"the application's own words": {declared("no; it was late").MarkQuotes("secret"), "no; it was late"},
		"an old compensation":         {declared("no; cleanup: secret; compensation: secret"), "no; cleanup: "},
		"an old timeout":              {&Error{Code: CodeDeadlineExceeded, Message: "timed out: secret"}, ""},
		"an old failure of a service": {&Error{Code: CodeTerminal, Message: "secret"}, ""},
	} {
		d := NewDecoder("test", AppendErrorField(nil, 1, c.err))
		d.Next()
		if public, private := d.ErrorValue().Split(true); public != c.public || public+private != c.err.Message {
			t.Errorf("%s: got %.100q and %.100q, want the public part %.100q", name, public, private, c.public)
		}
	}
}
