package main

import (
	"cmp"
	"slices"
)

// Times are those of the machine of .ci/costs, which has two processors.
const (
	runSeconds     = 24 * 60 // a run with a warm build cache may take 25 minutes, and estimates err
	coreSeconds    = 13 * 60 // assumed for the core in a plan that is only printed
	shareSeconds   = 7 * 60  // leaves the edits a third of the time after the core
	editSecondsMin = 2 * 60  // the edits get this even after a slow core, as with a cold cache
	variantSeconds = 60      // allowed for compiling the module's own packages with other flags
	packageSeconds = 4       // allowed for compiling and linking the tests of a package
)

// job is a step, or one package of a step.
type job struct {
	step    string
	dir     string // of the package
	back    bool   // it runs in the back lane, and seconds is its processor time
	seconds int
	edited  int // changed lines that ask for it
}

// estimate returns the seconds that some jobs take together.
func estimate(jobs []job) int {
	front, back := 0, 0
	longest := map[string]int{}
	halves := 0 // of seconds: two packages run at a time
	for _, j := range jobs {
		switch {
		case j.back:
			back += j.seconds
		case j.dir == "":
			front += j.seconds
		default:
			halves += j.seconds + packageSeconds
			longest[j.step] = max(longest[j.step], j.seconds)
		}
	}
	for _, seconds := range longest {
		halves += seconds + 2*variantSeconds // at worst, the longest package starts last
	}
	return max(front+(halves+back)/2, back)
}

// divide cuts the jobs into shares. It keeps their order, so that a share builds few variants of the tree.
func divide(jobs []job) (shares [][]job) {
	start := 0
	for end := 1; end < len(jobs); end++ {
		if estimate(jobs[start:end+1]) > shareSeconds {
			shares, start = append(shares, jobs[start:end]), end
		}
	}
	return append(shares, jobs[start:])
}

// fill returns a share and the edited jobs that fit into the run. Those with the most changed lines come first.
func fill(share, all []job, elapsed int) []job {
	limit := max(runSeconds-elapsed, estimate(share)+editSecondsMin)
	chosen := slices.Clone(share)
	for _, j := range slices.SortedStableFunc(slices.Values(all), func(a, b job) int { return cmp.Compare(b.edited, a.edited) }) {
		if j.edited > 0 && !slices.Contains(chosen, j) && estimate(append(chosen, j)) <= limit {
			chosen = append(chosen, j)
		}
	}
	return chosen
}
