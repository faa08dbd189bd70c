package main

import (
	"cmp"
	"slices"
)

// Times are those of the machine of .ci/costs, which has two processors.
const (
	runSeconds     = 24 * 60 // a run with a warm build cache may take 25 minutes, and estimates err
	coldSeconds    = 38 * 60 // a run that begins with an empty build cache may take 40 minutes
	coldFactor     = 2       // in such a run, steps also install their tools and compile other modules
	coreSeconds    = 13 * 60 // assumed for the core in a plan that is only printed
	shareSeconds   = 7 * 60  // leaves the edits a third of the time after the core
	editSecondsMin = 2 * 60  // the edits get this even after a slow core
	variantSeconds = 60      // allowed for compiling the module's own packages with other flags
	packageSeconds = 4       // allowed for compiling and linking the tests of a package
)

// job is a step, one package of a step, or one part of a long package.
type job struct {
	step     string
	dir      string // of the package
	back     bool   // it runs in the back lane, and seconds is its processor time
	seconds  int
	edited   int // changed lines that ask for it
	lastTurn int // Unix time; 0 if it has never run on this machine, and -1 if it has failed
}

// estimate returns the seconds that some jobs take together.
func estimate(jobs []job) int {
	front, back := 0, 0
	longest := map[string]int{}
	parts := map[string]int{} // they run one after the other, like one package
	halves := 0               // of seconds: two packages run at a time
	for _, j := range jobs {
		switch {
		case j.back:
			back += j.seconds
		case j.dir == "":
			front += j.seconds
		default:
			halves += j.seconds + packageSeconds
			if j.dir != whole(j.dir) {
				parts[j.step] += j.seconds + packageSeconds
			}
			longest[j.step] = max(longest[j.step], j.seconds, parts[j.step])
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

// remaining returns the estimated seconds that fit into a run after its core.
func remaining(elapsed int, cold bool) int {
	if cold {
		return (coldSeconds - elapsed) / coldFactor
	}
	return runSeconds - elapsed
}

func byLastTurn(a, b job) int { return cmp.Compare(a.lastTurn, b.lastTurn) }

// longestWaiting returns the share with the job whose last turn is longest ago, and among equals the first
// from a turn on. A job that does not fit into the seconds would win every time without running, so it counts
// as the most recent one.
func longestWaiting(shares [][]job, turn, seconds int) (chosen int) {
	oldest := slices.MaxFunc(slices.Concat(shares...), byLastTurn).lastTurn
	chosen = turn % len(shares)
	for offset := range shares {
		index := (turn + offset) % len(shares)
		for _, j := range shares[index] {
			if j.lastTurn < oldest && estimate([]job{j}) <= seconds-editSecondsMin {
				chosen = index
				oldest = j.lastTurn
			}
		}
	}
	return chosen
}

// fill returns the jobs of a share, and then the edited jobs, as far as they fit into some seconds.
// The jobs that have waited longest come first in the share, and those with the most changed lines in the edits.
func fill(share, all []job, seconds int) (chosen []job) {
	add := func(jobs []job, limit int) {
		for _, j := range jobs {
			if !slices.Contains(chosen, j) && estimate(append(chosen, j)) <= limit {
				chosen = append(chosen, j)
			}
		}
	}
	share = slices.SortedStableFunc(slices.Values(share), byLastTurn)
	edited := slices.DeleteFunc(slices.Clone(all), func(j job) bool { return j.edited == 0 })
	slices.SortStableFunc(edited, func(a, b job) int { return cmp.Compare(b.edited, a.edited) })
	add(share, seconds-editSecondsMin)
	add(edited, max(seconds, editSecondsMin))
	add(share, seconds)
	return chosen
}
