//go:build integration

package runs

// openFault is a fault of Holdfast that is known and not fixed.
type openFault struct {
	script   string // the saved one that shows it
	law      string
	reason   string
	features []combination // that the generated cases of the law's family lack
}

func openFaultOf(script string) (openFault, bool) {
	for _, fault := range openFaults {
		if fault.script == script {
			return fault, true
		}
	}
	return openFault{}, false
}

// openFaults is the only place that leaves anything out. The flag -with-open-faults ignores it.
var openFaults []openFault
