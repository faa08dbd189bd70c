//go:build invariants

package invariant

import "sync/atomic"

// Enabled reports whether costly checks run.
const Enabled = true

// planted is the Mutant of this process.
var planted atomic.Int32

// Plant plants a bug in the whole process, in place of the one before. Plant(None)
// removes it.
func Plant(m Mutant) { planted.Store(int32(m)) }

// Mutated reports whether the bug is planted.
func Mutated(m Mutant) bool { return planted.Load() == int32(m) }

// buggify decides whether a rare event happens; nil: it does not.
var buggify atomic.Pointer[func(Site) bool]

// Buggify makes the function decide for the whole process whether the rare event
// at a site happens. Buggify(nil) stops all such events.
func Buggify(decide func(Site) bool) {
	if decide == nil {
		buggify.Store(nil)
		return
	}
	buggify.Store(&decide)
}

// Sometimes reports whether the rare event at the site happens now.
func Sometimes(s Site) bool {
	decide := buggify.Load()
	return decide != nil && (*decide)(s)
}
