package attempt

import (
	"cmp"
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
)

// This file finds the user's code on the stack.

// notUserCode has prefixes of functions that are not user code.
var notUserCode = []string{
	"github.com/holdfast-io/holdfast.", "github.com/holdfast-io/holdfast/internal/program/service.",
	"github.com/holdfast-io/holdfast/internal/program/workflow.", "github.com/holdfast-io/holdfast/internal/program/workflow/attempt.",
	"github.com/holdfast-io/holdfast/internal/base/value.", "github.com/holdfast-io/holdfast/internal/base/census.", "iter.", "runtime.", "internal/",
}

// mainModule returns prefixes of the functions in the program's own module.
var mainModule = sync.OnceValue(func() []string {
	info, ok := debug.ReadBuildInfo()
	if !ok || info.Main.Path == "" {
		return []string{"main."}
	}
	return []string{"main.", info.Main.Path + ".", info.Main.Path + "/", info.Main.Path + "_test."}
})

// UserLine returns the innermost source line of user code on the stack, or "".
func UserLine() string { return innermost([]string{""}) }

// PanicLine is UserLine for a deferred function. It prefers the program's own module to the library that has panicked.
func PanicLine() string { return cmp.Or(innermost(mainModule()), UserLine()) }

// innermost returns the innermost line of user code in a function with one of some prefixes.
func innermost(prefixes []string) string {
	var callers [64]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers[:])])
	for {
		frame, more := frames.Next()
		matches := func(prefix string) bool { return strings.HasPrefix(frame.Function, prefix) }
		if frame.Function != "" && slices.ContainsFunc(prefixes, matches) && !slices.ContainsFunc(notUserCode, matches) {
			return fmt.Sprintf("%s:%d", frame.File, frame.Line)
		}
		if !more {
			return ""
		}
	}
}

// PanicLog returns the line of msg.Error.Log for a result of PanicLine.
func PanicLog(line string) string {
	if line == "" {
		return ""
	}
	return "panic at " + line + "\n"
}
