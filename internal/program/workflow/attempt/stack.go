package attempt

import (
	"cmp"
	"encoding/json"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
)

// This file describes the stack of a panic, for errors and for logs (docs/design/changing-workflows.md#time-zones-and-rounding).

const (
	framesMax = 128 // that are searched for user code; a library that decodes or renders recurses deeply
	linesMax  = 5   // of user code in a text log, so that its record stays readable on a terminal
)

const module = "github.com/holdfast-io/holdfast/"

// aroundHandlers has prefixes of Holdfast's functions that call handlers, or that handlers call, beside notUserCode.
var aroundHandlers = []string{
	module + "internal/", module + "client.", module + "crdt.", module + "holdfasttest.", module + "protobuf.", module + "server.", module + "tracing.",
}

// Stack is the stack of a panic. As a value in a log it is whole, except with a text handler, which would quote it
// as one line of kilobytes and therefore gets only the lines of user code.
type Stack struct {
	// Place is the innermost line of user code, or "". It prefers the program's own module to the library that has panicked.
	Place string

	whole, brief string
}

// PanicStack returns the stack of the panic or the runtime.Goexit that runs the calling deferred function.
func PanicStack() Stack {
	s := Stack{whole: string(debug.Stack())}
	all, own := userLines()
	if len(all) == 0 {
		return s
	}
	if len(own) == 0 {
		own = all
	}
	s.Place = own[0]

	shown := own[:min(len(own), linesMax)]
	if all[0] != s.Place {
		shown = slices.Concat(all[:1], shown) // the line in the library
	}
	s.brief = strings.Join(shown, " < ")
	return s
}

// userLines returns the lines on the stack outside of Holdfast and the runtime, and those of them in the program's own
// module. The innermost come first.
func userLines() (all, own []string) {
	var callers [framesMax]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers[:])])
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()

		isHoldfast := isIn(frame, aroundHandlers) && !strings.HasSuffix(frame.File, "_test.go")
		if frame.Function == "" || isHoldfast || isIn(frame, notUserCode) {
			continue
		}
		all = append(all, lineOf(frame))
		if isIn(frame, mainModule()) {
			own = append(own, lineOf(frame))
		}
	}
	return all, own
}

// Locate returns the text of a panic with the place at its end.
func (s Stack) Locate(text string) string {
	if s.Place == "" {
		return text
	}
	return text + ", at " + s.Place
}

// String returns the whole stack.
func (s Stack) String() string { return s.whole }

// MarshalJSON returns the whole stack as a string.
func (s Stack) MarshalJSON() ([]byte, error) { return json.Marshal(s.whole) }

// MarshalText returns the lines of user code, or the whole stack if it has none.
func (s Stack) MarshalText() ([]byte, error) { return []byte(cmp.Or(s.brief, s.whole)), nil }
