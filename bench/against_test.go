//go:build integration

package bench

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// Goal: --against gives both versions the same flags, pairs their figures, and refuses a program that it
// cannot compare with. Method: the other version is a script with fixed figures.

// oldHelp has lines of the help of 2a95a3a.
const oldHelp = `Flags:
      --duration time             time of each measurement (default 5s)
      --keys number               number of entities, unlike --memory of serve
      --workload LIST             LIST of update, hot, read; all has all except sleep (default "update")`

// script returns a program that runs commands of the shell.
func script(t *testing.T, commands string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "other")
	if err := os.WriteFile(name, []byte("#!/bin/sh\n"+commands+"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	return name
}

// oldVersion returns a program that prints oldHelp, and runs commands in place of a measurement.
func oldVersion(t *testing.T, commands string) string {
	t.Helper()
	return script(t, "if [ $2 = --help ]; then echo '"+oldHelp+"'; exit; fi\n"+commands)
}

func TestAgainstRunsBothVersionsWithTheSameFlags(t *testing.T) {
	other := oldVersion(t, `echo "$@" >&2; echo '{"ops_per_second":0.5,"syncs_per_second":0.25,"frame_mean":4,"unknown":1}'`)
	stdout, stderr, err := runBench(t, t.Context(), "--against", other, "--pairs", "2", "--workload", "hot", "--concurrency", "1", "--keys", "7", "--duration", "10ms", "--json")
	var c comparison
	if err != nil || json.Unmarshal([]byte(stdout), &c) != nil || c.Workload != "hot" || c.Concurrency != 1 || c.Pairs != 2 || c.Against != other {
		t.Fatalf("got error %v, %q and %q", err, stdout, stderr)
	}
	if strings.Count(stderr, "bench --json --workload=hot --data=") != 2 || strings.Count(stderr, " --duration=10ms --keys=7 --concurrency=1\n") != 2 {
		t.Errorf("the other version ran with\n%s", stderr)
	}
	rate, records := c.Figures["ops_per_second"], c.Figures["records_per_op"]
	if len(c.Figures) != 2 || rate.Other != 0.5 || rate.This <= 0 || *rate.Min > *rate.Median || *rate.Median > *rate.Max || records.Other != 2 || records.This < 1 {
		t.Errorf("got %s, want the rate and the records of both versions", stdout)
	}
}

func TestAgainstRefusesWhatItCannotCompare(t *testing.T) {
	old, text := oldVersion(t, "exit 3"), filepath.Join(t.TempDir(), "text")
	if err := os.WriteFile(text, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ program, flags, says string }{
		{text + "-missing", "", "no such file or directory: give the path of a binary"},
		{text, "", "permission denied: give the path of a binary"},
		{script(t, "exit 2"), "", `"bench --help" failed (exit status 2)`},
		{script(t, "echo hello"), "", "lists no workloads"},
		{old, "--workload read,chain", "has no workload chain: choose from update, hot, read"},
		{old, "--memory 64MiB", "has no flag --memory"},
		{old, "--pairs -1", "--pairs is -1"},
		{old, "--cpu-profile cpu", "cannot share files"},
		{"", "--pairs 2", "--pairs needs --against"},
		{old, "", "run " + old + ": exit status 3"},
		{oldVersion(t, "true"), "", "has ended"},
		{oldVersion(t, "echo done"), "", "want JSON"},
		{oldVersion(t, `echo '{"errors":4}'`), "", "4 operations failed"},
		{oldVersion(t, "echo {}; echo {}"), "--pairs 1", "different lines"},
	} {
		stdout, _, err := runBench(t, t.Context(), append(strings.Fields("--workload hot --concurrency 1 --duration 1ms "+c.flags), "--against", c.program)...)
		if err == nil || !strings.Contains(err.Error(), c.says) || stdout != "" {
			t.Errorf("%s: got error %v and %q, want %q", c.flags, err, stdout, c.says)
		}
	}
}

func TestAllLeavesOutTheWorkloadsThatTheOtherVersionLacks(t *testing.T) {
	var messages strings.Builder
	b := &bench{options: Options{Workload: "all", Duration: time.Second, Against: oldVersion(t, "")}, stderr: &messages}
	if err := b.options.Validate(); err != nil {
		t.Fatal(err)
	}
	common, err := b.commonWorkloads(t.Context())
	if err != nil || len(common) != 3 || !strings.Contains(messages.String(), "chain is left out") {
		t.Errorf("got %d workloads, error %v and %q, want 3 and a message", len(common), err, messages.String())
	}
}

// cancelOnWrite cancels a context when a process prints.
type cancelOnWrite context.CancelFunc

func (c cancelOnWrite) Write(p []byte) (int, error) {
	c()
	return len(p), nil
}

func TestInterruptedComparisonEndsItsProcessAndRemovesItsFiles(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	b := &bench{options: Options{Data: diskDirectory(t)}, stderr: cancelOnWrite(cancel)}
	_, err := b.runVersion(ctx, script(t, `touch "${4#--data=}/log"; echo started >&2; exec sleep 3600`), "hot", 1)
	if left, _ := os.ReadDir(b.options.Data); !errors.Is(err, context.Canceled) || len(left) > 0 {
		t.Errorf("got error %v and the files %v, want an interruption and no files", err, left)
	}
}

func TestRatiosAreThoseOfPairs(t *testing.T) {
	runs := func(lines ...string) (list [][]figures) {
		for _, line := range lines {
			list = append(list, make([]figures, 1))
			if err := parseLine([]byte(`{"phase":"cold","log_bytes_per_op":0,`+line+`}`), &list[len(list)-1][0]); err != nil {
				t.Fatal(err)
			}
		}
		return list
	}
	this := runs(`"cpu_us_per_op":8,"syncs_per_op":1,"p50_us":1`, `"cpu_us_per_op":90,"syncs_per_op":1`, `"cpu_us_per_op":10,"syncs_per_op":1`)
	other := runs(`"cpu_us_per_op":10,"syncs_per_op":0,"p50_us":1`, `"cpu_us_per_op":100,"syncs_per_op":0,"p50_us":1`, `"cpu_us_per_op":20,"syncs_per_op":0,"p50_us":1`)
	list, err := compareRuns(this, other)
	if err != nil || len(list) != 1 {
		t.Fatalf("got %d comparisons and error %v, want one", len(list), err)
	}
	var table strings.Builder
	list[0].Workload, list[0].Concurrency, list[0].Against = "large", 64, "old"
	err = list[0].print(&table)
	want := strings.Fields(`large (cold), 64 callers, 3 pairs with old
		              this other ratio lowest highest
		cpu_us_per_op 10   20    0.80  0.50   0.90
		syncs_per_op  1    0     -     -      -`)
	if err != nil || !slices.Equal(strings.Fields(table.String()), want) {
		t.Errorf("got error %v and\n%s", err, &table)
	}
}
