//go:build integration

package model

import "slices"

// openFault is a fault of Holdfast that is known and not fixed.
type openFault struct {
	reason   string
	family   string
	features []string // that generated cases of the family lack
	scripts  []string // the saved ones that show it
}

// openFaults is the only place that leaves anything out. The flag -with-open-faults ignores it.
var openFaults []openFault

// openFaultOf returns the reason for which a saved script fails, or "".
func openFaultOf(name string) string {
	for _, fault := range openFaults {
		if slices.Contains(fault.scripts, name) {
			return fault.reason
		}
	}
	return ""
}
