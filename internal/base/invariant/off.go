//go:build !invariants

package invariant

// Enabled reports whether costly checks run.
const Enabled = false

// Mutated returns false; the compiler removes the code that it guards.
func Mutated(Mutant) bool { return false }

// Sometimes returns false; the compiler removes the code that it guards.
func Sometimes(Site) bool { return false }

// Buggify does nothing.
func Buggify(func(Site) bool) {}
