// Plan selects jobs for .ci/run. It reads .ci/table, .ci/costs and the files that .ci/queue prepares,
// and prints lines "STEP PACKAGES…". Its argument is one of these:
//
//	pending  the jobs of a shard that have not passed on the present files
//	failed   the jobs that have failed on those files
//	edited   in place of those lines, one that names the pending jobs for edited files
//	queue    the pending jobs outside the core, in their order
//	next     the jobs to run now, after the second at which they are stopped
//
// Invariants:
//
//  1. Each job belongs to exactly one shard, regardless of the ledger and the edits.
//  2. A job is pending unless its last turn on the present files has passed.
//  3. Each run starts the pending job that has waited longest, however long the core has taken.
package main

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
)

// request has the command line.
type request struct {
	progress
	command, dir, shard string
	seed                uint64
}

func main() {
	var r request
	flag.StringVar(&r.dir, "dir", "", "`directory` with the files jobs, edits, ledger and taken")
	flag.StringVar(&r.shard, "shard", "1/1", "`number/count` of the shard")
	flag.Uint64Var(&r.seed, "seed", 0, "selects among jobs that have waited equally long")
	flag.IntVar(&r.core, "core", 0, "`seconds` that the core has taken")
	flag.IntVar(&r.now, "now", 0, "`seconds` that the run has taken")
	flag.BoolVar(&r.cold, "cold", false, "the run began with an empty build cache")
	flag.Parse()
	r.command = flag.Arg(0)
	if err := r.answer(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
}

func (r request) answer() error {
	in, err := readInput(r.dir)
	if err != nil {
		return err
	}
	all, err := in.allJobs()
	if err != nil {
		return err
	}
	switch r.command {
	case "pending":
		var number, count int
		if _, err := fmt.Sscanf(r.shard+"\n", "%d/%d\n", &number, &count); err != nil || number < 1 || number > count {
			return fmt.Errorf("there is no shard %q: want one such as 3/8", r.shard)
		}
		printJobs(pending(shard(all, number, count)))
	case "failed":
		printJobs(slices.DeleteFunc(all, func(j job) bool { return j.result != "failed" }))
	case "edited":
		fmt.Print(editedLine(all))
	case "queue":
		printJobs(queue(all, r.seed))
	case "next":
		r.taken = map[[2]string]bool{}
		for _, row := range in.taken {
			r.taken[[2]string(row)] = true
		}
		if batch, stop := r.next(queue(all, r.seed)); len(batch) > 0 {
			fmt.Print(stop, " ")
			printJobs(batch)
		}
	default:
		return fmt.Errorf("there is no command %q: want pending, failed, edited, queue or next", r.command)
	}
	return nil
}

// printJobs prints one line for neighbouring jobs of the same step.
func printJobs(jobs []job) {
	for i, j := range jobs {
		if i == 0 || jobs[i-1].step != j.step {
			fmt.Print(j.step)
		}
		if j.dir != "-" {
			fmt.Print(" ", j.dir)
		}
		if i == len(jobs)-1 || jobs[i+1].step != j.step {
			fmt.Println()
		}
	}
}

// editedLine names the pending jobs for edited files, those with the most changed lines first.
func editedLine(all []job) string {
	const namesMax = 10 // about two lines of a terminal
	jobs := slices.DeleteFunc(pending(all), func(j job) bool { return j.edited == 0 })
	if len(jobs) == 0 {
		return ""
	}
	slices.SortStableFunc(jobs, func(a, b job) int { return cmp.Compare(b.edited, a.edited) })
	var names []string
	for _, j := range jobs {
		names = append(names, strings.TrimSuffix(j.step+" "+whole(j.dir), " -"))
	}
	if names = slices.Compact(names); len(names) > namesMax {
		names = append(names[:namesMax], fmt.Sprintf("and %d more", len(names)-namesMax))
	}
	return "edited, but not passed: " + strings.Join(names, ", ") + "\n"
}
