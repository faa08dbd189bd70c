package main

// Goal: shards lose no job, and the ledger no failure. Method: the jobs are those of the real costs.

import (
	"slices"
	"strings"
	"testing"
)

// recorded returns the jobs of .ci/costs.
func recorded(t *testing.T) []job {
	var in input
	check(t, read("../table", 4, &in.table))
	check(t, read("../costs", anyColumns, &in.costs))
	in.jobs = slices.DeleteFunc(slices.Clone(in.costs), func(row []string) bool { return row[1] == buildDir })
	all, err := in.allJobs()
	check(t, err)
	return all
}

func joined(jobs []job) string {
	var list []string
	for _, j := range jobs {
		list = append(list, j.step+strings.TrimPrefix(j.dir, "-"))
	}
	return strings.Join(list, " ")
}

func TestShardsHaveEachJobOnce(t *testing.T) {
	all := slices.Concat([]job{{step: "first"}}, recorded(t), []job{{step: "last"}})
	for _, count := range []int{1, 2, 8, 1000} {
		var got []job
		for number := 1; number <= count; number++ {
			got = append(got, shard(all, number, count)...)
		}
		if !slices.Equal(got, all) {
			t.Errorf("%d shards: got %d jobs, want each of %d", count, len(got), len(all))
		}
	}
}

// after returns a job with the results of some turns on the present files.
func after(j job, results string) job {
	var in input
	for result := range strings.FieldsSeq(results) {
		in.ledger = append(in.ledger, []string{j.step, j.dir, "hash", result})
	}
	return in.withTurns(j, "hash")
}

func TestOnlyAPassClearsAFailure(t *testing.T) {
	for results, want := range map[string]string{
		"failed skipped": "failed", "failed skipped passed": "passed", "failed partial": "partial",
	} {
		if got := after(job{}, results).result; got != want {
			t.Errorf("%s: got %s, want %s", results, got, want)
		}
	}
}
