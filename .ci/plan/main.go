// Plan selects jobs for .ci/run. It reads .ci/table, .ci/costs and the files that .ci/pending prepares.
// Its argument says what it prints:
//
//	pending    "STEP PACKAGES…" for the jobs of a shard that have not passed on the present files
//	hashes     "NAME HASH SEED" for the inputs of each package and step
//	inherited  the number of jobs of a shard that have passed already
//	schedule   a dialogue that overlaps the pending jobs of a shard
//	usage      the processor time and memory of the job that has just ended
//
// Invariants:
//
//  1. Each job of a whole run belongs to exactly one shard, regardless of the ledger.
//  2. A job is pending unless its last turn on its present inputs has passed.
//  3. The hash and the seed of a job depend on its inputs alone.
//  4. A schedule starts each job once, and only beside jobs with which it fits the machine.
package main

import (
	"flag"
	"fmt"
	"os"
	"runtime"
	"slices"
)

// request has the command line.
type request struct {
	machine
	command, dir, shard string
}

func main() {
	var r request
	flag.StringVar(&r.dir, "dir", "", "`directory` with the files that .ci/ledger and .ci/pending prepare")
	flag.StringVar(&r.shard, "shard", "1/1", "`number/count` of the shard")
	flag.IntVar(&r.mebibytes, "memory", 0, "`MiB` of the machine")
	flag.Parse()
	r.processors = runtime.GOMAXPROCS(0)
	r.command = flag.Arg(0)
	if err := r.answer(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
}

func (r request) answer() error {
	switch r.command {
	case "hashes":
		return printFingerprints(r.dir)
	case "usage":
		return printUsage()
	}

	in, err := readInput(r.dir)
	if err != nil {
		return err
	}
	all, err := in.allJobs()
	if err != nil {
		return err
	}
	return r.answerForShard(in, ofWholeRun(all))
}

func (r request) answerForShard(in input, all []job) error {
	var number, count int
	if _, err := fmt.Sscanf(r.shard+"\n", "%d/%d\n", &number, &count); err != nil || number < 1 || number > count {
		return fmt.Errorf("there is no shard %q: want one such as 3/8", r.shard)
	}
	jobs := shard(all, number, count)
	left := pending(jobs)

	switch r.command {
	case "pending":
		printJobs(left)
	case "inherited":
		fmt.Printf("%d of %d jobs keep their pass from an earlier run on the same inputs.\n", len(jobs)-len(left), len(jobs))
	case "schedule":
		builds, err := in.buildJobs()
		if err != nil {
			return err
		}
		left = slices.DeleteFunc(left, func(j job) bool { return j.core })
		return newSchedule(r.machine, left, builds).direct(os.Stdin)
	default:
		return fmt.Errorf("there is no command %q: see the comment in .ci/plan/main.go", r.command)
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
