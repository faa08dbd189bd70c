package main

import "slices"

// job is a step, one package of a step, or one part of a long package.
type job struct {
	step string
	dir  string // of the package, or "-"

	// The header of .ci/table explains these.
	core, inAll              bool
	back, alone, busy, early bool
	installs                 bool // it may run npm ci, which empties a directory that another step uses

	// These are from its cost.
	seconds, processorSeconds, mebibytes int
	timed                                bool

	result string // of its last turn on the present files; a failure stays until a pass
	failed bool   // in that turn, or in its last one on any files
	hasRun bool   // on any files
}

// ofWholeRun returns the jobs of ".ci/run all".
func ofWholeRun(jobs []job) []job {
	return slices.DeleteFunc(slices.Clone(jobs), func(j job) bool { return !j.inAll })
}

// pending returns the jobs that have not passed on the present files.
func pending(jobs []job) []job {
	return slices.DeleteFunc(slices.Clone(jobs), func(j job) bool { return j.result == "passed" })
}

// shard returns one of count slices of about equal cost, numbered from 1. It keeps neighbours together,
// so that a shard builds few variants of the tree.
func shard(all []job, number, count int) (jobs []job) {
	total := 1 // keeps a last job that costs nothing within the last shard
	for _, j := range all {
		total += j.seconds
	}
	before := 0
	for _, j := range all {
		if before*count/total == number-1 {
			jobs = append(jobs, j)
		}
		before += j.seconds
	}
	return jobs
}
