// Package invariant checks what must always be true.
//
// Check always runs: it guards against writing wrong data, and a violation stops
// the process. The build tag "invariants" turns on the rest, for tests: checks that
// cost too much for production (Enabled), planted bugs (Mutant), and rare events
// that a simulator causes (Site). Without the tag, none of it is in the binary.
//
// A fault of the disk, the network or a program is an error, not a violation.
package invariant

import "fmt"

// Check panics with the formatted message if ok is false. A violation is a bug in
// Holdfast; input must never be able to cause one.
func Check(ok bool, format string, args ...any) {
	if !ok {
		panic("invariant violated: " + fmt.Sprintf(format, args...))
	}
}
