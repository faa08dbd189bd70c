package script

import "slices"

// OpenFault is a fault of Holdfast that is known and not fixed.
type OpenFault struct {
	Reason   string
	Family   string
	Features []string // that generated cases of the family lack
	Scripts  []string // the saved ones that show it
}

// OpenFaults lists all that the tests of one package leave out.
type OpenFaults []OpenFault

// Excluded returns the features that the cases of a family must lack, and logs the reasons.
func (faults OpenFaults) Excluded(family string, logf func(format string, args ...any)) (features []string) {
	for _, fault := range faults {
		if fault.Family == family {
			logf("without %v, because of an open fault: %s", fault.Features, fault.Reason)
			features = append(features, fault.Features...)
		}
	}
	return features
}

// ReasonFor returns the reason for which a saved script fails, or "".
func (faults OpenFaults) ReasonFor(script string) string {
	for _, fault := range faults {
		if slices.Contains(fault.Scripts, script) {
			return fault.Reason
		}
	}
	return ""
}
