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
var openFaults = []openFault{{
	script:   "pass-with-open-work",
	law:      lawWrapping,
	reason:   "a pass that ends with open work parks its loop",
	features: []combination{{"pass", "any"}, {"pass", "select"}, {"pass", "start"}, {"pass", "promise"}, {"pass", "scope"}},
}, {
	script:   "pass-with-a-stopped-child",
	law:      lawWrapping,
	reason:   "a timeout that stops a child parks a loop",
	features: []combination{{"pass", "scope", "child"}},
}, {
	script:   "long-series-of-local-work",
	law:      lawWrapping,
	reason:   "the time limit of a turn applies to the sum of its local work",
	features: []combination{{"inline", "series"}, {"steps"}},
}, {
	script:   "late-start-before-a-tail",
	law:      lawWrapping,
	reason:   "an activity that is started at the end runs only if the run waits for a stopped attempt",
	features: []combination{{"scope", "start", "tail"}, {"scope", "start", "nested"}},
}, {
	script:   "strand-registers-a-late-cleanup",
	law:      lawWrapping,
	reason:   "a strand of a failed run can register a function only if something else makes the run wait",
	features: []combination{{"go", "cleanup", "tidy"}, {"go", "cleanup", "guarded"}, {"go", "cleanup", "nested"}, {"go", "undo", "tidy"}, {"go", "undo", "guarded"}, {"go", "undo", "nested"}},
}, {
	script:   "crash-in-a-series-of-steps",
	law:      lawCrash,
	reason:   "a crash repeats the finished steps of its turn",
	features: []combination{{"steps", "crash"}, {"steps", "stop"}},
}, {
	script:   "crash-in-a-step-after-an-activity",
	law:      lawCrash,
	reason:   "a step begins before the results that it uses are durable",
	features: []combination{{"step", "crash"}, {"step", "stop"}},
}, {
	script:   "long-series-of-steps",
	law:      lawCrash,
	reason:   "a turn whose steps take more than a minute begins again",
	features: []combination{{"steps"}},
}, {
	script:   "restart-after-a-cleanup",
	law:      lawBooks,
	reason:   "a restart takes a cleanup for a refund, and repeats a completed child",
	features: []combination{{"prepay", "cleanup", "restart"}},
}, {
	script:   "restart-after-the-refund-of-a-child",
	law:      lawBooks,
	reason:   "a restart keeps a payment that a child has refunded",
	features: []combination{{"child", "delegated", "restart"}},
}, {
	script:   "charge-outlasts-its-child",
	law:      lawBooks,
	reason:   "a parent compensates while an attempt of its completed child still runs",
	features: []combination{{"hurried"}},
}, {
	script:   "strand-registers-a-late-refund",
	law:      lawBooks,
	reason:   "a compensation never runs if a strand registers it after the function has failed",
	features: []combination{{"all", "afterwards"}},
}, {
	script:   "loser-under-a-lock",
	law:      lawLosers,
	reason:   "a run with locks waits for a losing activity without a limit",
	features: []combination{{"locks", "outwait"}, {"locks", "outrun"}},
}, {
	script:   "loser-of-a-compensation-under-a-lock",
	law:      lawLosers,
	reason:   "a failed run with locks waits for the losers of its compensations without a limit",
	features: []combination{{"locks", "undo", "outwait"}, {"locks", "undo", "outrun"}},
}, {
	script:   "loser-in-a-pass",
	law:      lawLosers,
	reason:   "a losing or stopped activity parks a loop",
	features: []combination{{"pass", "outwait"}, {"pass", "outrun"}, {"pass", "strand"}},
}, {
	script:   "cleanup-awaits-a-stopped-strand",
	law:      lawLosers,
	reason:   "a stopped strand is frozen, so its deferred functions never run",
	features: []combination{{"counted"}},
}, {
	script:   "sleep-after-a-step",
	law:      lawSleep,
	reason:   "a sleep counts from the beginning of its turn",
	features: []combination{{"step", "sleep"}, {"steps", "sleep"}, {"local", "sleep"}},
}, {
	script:   "steps-after-a-timeout",
	law:      lawDeadline,
	reason:   "local work does not notice the deadline of its scope",
	features: []combination{{"step", "scope"}, {"steps", "scope"}, {"local", "scope"}},
}, {
	script:   "removal-and-later-addition",
	law:      lawDeployment,
	reason:   "a removed field of an input looks renamed when any other deployment adds one",
	features: []combination{{"add", "remove"}},
}, {
	script:   "map-in-another-case",
	law:      lawDeployment,
	reason:   "a change of case hides the entries of a Map or List",
	features: []combination{{"retag", "put"}, {"retag", "append"}},
}, {
	script:   "alias-of-a-stored-signal",
	law:      lawDeployment,
	reason:   "an Alias does not apply to a signal that a run already has",
	features: []combination{{"alias", "signal"}},
}}
