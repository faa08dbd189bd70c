// Plan selects the work of .ci/run that follows the core: one share of the other steps, and tests
// of the edited files, as far as the time allows. It reads .ci/table and .ci/costs, and prints a line
// "run STEP PACKAGES…" or "omit STEP PACKAGES…" for each step.
//
// Invariants:
//
//  1. Each step outside the core, and each package of such a step, belongs to exactly one share.
//  2. The shares depend on the table, the costs and the packages, and not on edits or on the machine.
//  3. Of the jobs that fit into a run, one that has waited longest runs.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
)

func main() {
	packages := flag.String("packages", "", "`file` with lines \"step package\"")
	edits := flag.String("edits", "", "`file` with lines \"changed-lines path\"")
	history := flag.String("history", "", "`file` with lines \"step package time-of-last-turn\"")
	turn := flag.Uint("turn", 0, "selects among shares that have waited equally long, modulo the number of shares")
	elapsed := flag.Int("elapsed", coreSeconds, "`seconds` that the core has taken")
	cold := flag.Bool("cold", false, "the run began with an empty build cache")
	flag.Parse()
	var in input
	err := errors.Join(read(".ci/table", 5, &in.table), read(".ci/costs", 3, &in.costs), read(*packages, 2, &in.packages), read(*edits, 2, &in.edits),
		read(*history, 3, &in.history))
	if err == nil {
		err = printPlan(in, int(*turn), remaining(*elapsed, *cold))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// input has the rows of the five files.
type input struct{ table, costs, packages, edits, history [][]string }

// read sets rows to the fields of the lines of a file, without comments.
func read(name string, columns int, rows *[][]string) error {
	text, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(text)) {
		row := strings.Fields(line)
		if len(row) == 0 || strings.HasPrefix(line, "#") {
			continue
		}
		if len(row) != columns {
			return fmt.Errorf("read %s: want %d columns in %q", name, columns, line)
		}
		*rows = append(*rows, row)
	}
	return nil
}

// numbers returns the last number that some rows have for each step and package. The header of .ci/costs
// explains the two signs.
func numbers(rows [][]string) (map[[2]string]int, error) {
	values := map[[2]string]int{}
	for _, row := range rows {
		if row[2] == "?" {
			values[[2]string(row)] = shareSeconds
			continue
		}
		value, err := strconv.Atoi(strings.TrimPrefix(row[2], "~"))
		if err != nil {
			return nil, fmt.Errorf("read the line of %s %s: %w", row[0], row[1], err)
		}
		values[[2]string(row)] = value
	}
	return values, nil
}

// jobs returns the work outside the core, in the order of the table.
func (in input) jobs() ([]job, error) {
	costs, err := numbers(in.costs)
	if err != nil {
		return nil, err
	}
	turns, err := numbers(in.history)
	if err != nil {
		return nil, err
	}
	edited := in.editedPackages()
	var list []job
	for _, row := range in.table {
		step, part, lane := row[0], row[1], row[2]
		if part != "core" && part != "share" || lane != "front" && lane != "back" {
			return nil, fmt.Errorf("step %s has %q and %q: want core or share, and front or back", step, part, lane)
		}
		if part == "core" {
			continue
		}
		packages := in.packagesOf(step)
		for _, dir := range packages {
			key := [2]string{step, dir}
			list = append(list, job{step: step, dir: dir, seconds: costs[key], lastTurn: turns[key], edited: edited[whole(dir)]})
		}
		if len(packages) > 0 {
			continue
		}
		key := [2]string{step, "-"}
		seconds, known := costs[key]
		if !known {
			return nil, fmt.Errorf("step %s has no cost: run it, and then .ci/run record", step)
		}
		list = append(list, job{step: step, back: lane == "back", seconds: seconds, lastTurn: turns[key], edited: in.editedBelow(strings.Split(row[4], ","))})
	}
	return list, nil
}

func (in input) packagesOf(step string) (dirs []string) {
	for _, row := range in.packages {
		if row[0] == step {
			dirs = append(dirs, row[1])
		}
	}
	return dirs
}

// whole returns the package of a part such as ./server:rest, and a whole package as it is.
func whole(dir string) string {
	name, _, _ := strings.Cut(dir, ":")
	return name
}

// weight returns the changed lines of a row of edits. A binary file has one, and a document none.
func weight(edit []string) int {
	if path.Ext(edit[1]) == ".md" {
		return 0
	}
	lines, _ := strconv.Atoi(edit[0])
	return max(lines, 1)
}

// editedBelow returns the changed lines of the files whose paths have one of some prefixes.
func (in input) editedBelow(prefixes []string) (lines int) {
	for _, edit := range in.edits {
		if slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(edit[1], prefix) }) {
			lines += weight(edit)
		}
	}
	return lines
}

// editedPackages returns the changed lines by package. A file belongs to the nearest package with tests
// above it, but the root has only its own Go files.
func (in input) editedPackages() map[string]int {
	lines := map[string]int{}
	for _, edit := range in.edits {
		dir := path.Dir(edit[1])
		if dir == "." && path.Ext(edit[1]) == ".go" {
			lines[dir] += weight(edit)
		}
		for ; dir != "."; dir = path.Dir(dir) {
			if slices.ContainsFunc(in.packages, func(row []string) bool { return whole(row[1]) == "./"+dir }) {
				lines["./"+dir] += weight(edit)
				break
			}
		}
	}
	return lines
}

func printPlan(in input, turn, seconds int) error {
	all, err := in.jobs()
	if err != nil {
		return err
	}
	shares := divide(all)
	turn = longestWaiting(shares, turn, seconds)
	chosen := fill(shares[turn], all, seconds)
	fmt.Printf("share %d of 0 to %d takes about %d s; the jobs chosen from it and from the edits take %d s\n", turn, len(shares)-1, estimate(shares[turn]), estimate(chosen))
	isChosen := func(j job) bool { return slices.Contains(chosen, j) }
	printJobs("run", all, isChosen)
	printJobs("omit", all, func(j job) bool { return !isChosen(j) })
	return nil
}

// printJobs prints a line for each step that has a job that matches.
func printJobs(verb string, all []job, matches func(job) bool) {
	var lines []string
	step := ""
	for _, j := range all {
		if !matches(j) {
			continue
		}
		if j.step != step {
			step, lines = j.step, append(lines, verb+" "+j.step)
		}
		if j.dir != "" {
			lines[len(lines)-1] += " " + j.dir
		}
	}
	for _, line := range lines {
		fmt.Println(line)
	}
}
