package main

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

// input has the rows of the planner's files.
type input struct {
	table  [][]string // step, part, lane, tools
	costs  [][]string // step, package, seconds, and perhaps processor seconds and memory
	jobs   [][]string // step, package, hash
	ledger [][]string // step, package, hash, result
	builds [][]string // step
}

func readInput(dir string) (in input, err error) {
	err = errors.Join(
		read(".ci/table", 4, &in.table),
		read(".ci/costs", anyColumns, &in.costs),
		read(dir+"/jobs", 3, &in.jobs),
		read(dir+"/ledger", 4, &in.ledger),
		read(dir+"/builds", 1, &in.builds),
	)
	return in, err
}

const anyColumns = 0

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
		if columns != anyColumns && len(row) != columns {
			return fmt.Errorf("read %s: want %d columns in %q", name, columns, line)
		}
		*rows = append(*rows, row)
	}
	return nil
}

// readLists returns the other words of a file's lines by their first word.
func readLists(name string) (map[string][]string, error) {
	var rows [][]string
	err := read(name, anyColumns, &rows)
	lists := map[string][]string{}
	for _, row := range rows {
		lists[row[0]] = append(lists[row[0]], row[1:]...)
	}
	return lists, err
}

// allJobs returns the jobs in the order of the table.
func (in input) allJobs() ([]job, error) {
	costs, err := parseCosts(in.costs)
	if err != nil {
		return nil, err
	}
	steps, err := in.steps()
	if err != nil {
		return nil, err
	}

	var list []job
	for _, row := range in.jobs {
		j := steps[row[0]]
		j.dir = row[1]
		c, known := costs[[2]string(row)]
		j.seconds, j.processorSeconds, j.mebibytes, j.timed = c.seconds, c.processorSeconds, c.mebibytes, c.timed
		if j.dir != "-" {
			if j.mebibytes == 0 {
				j.seconds += linkSeconds
			}
		} else if !known && !j.core {
			return nil, fmt.Errorf("step %s has no cost: run it, and then .ci/run record %[1]s", j.step)
		}
		list = append(list, in.withTurns(j, row[2]))
	}
	return list, nil
}

// buildJobs returns a job for each step that compiles its packages in advance.
func (in input) buildJobs() (builds []job, err error) {
	costs, err := parseCosts(in.costs)
	for _, row := range in.builds {
		c := costs[[2]string{row[0], buildDir}]
		builds = append(builds, job{step: row[0], dir: buildDir, back: true, early: true, seconds: c.seconds, mebibytes: c.mebibytes})
	}
	return builds, err
}

var laneWithMarks = regexp.MustCompile(`^(front|back)(,alone|,busy|,early)*$`)

// steps returns a job for each row of the table, by its name.
func (in input) steps() (map[string]job, error) {
	steps := map[string]job{}
	for _, row := range in.table {
		step, part, lane := row[0], row[1], row[2]
		if !slices.Contains([]string{"core", "plain", "all", "named"}, part) {
			return nil, fmt.Errorf("step %s has the part %q: want core, plain, all or named", step, part)
		}
		if !laneWithMarks.MatchString(lane) {
			return nil, fmt.Errorf("step %s has the lane %q: want %s", step, lane, laneWithMarks)
		}

		steps[step] = job{
			step:     step,
			core:     part == "core",
			inAll:    part == "core" || part == "all",
			back:     strings.HasPrefix(lane, "back"),
			alone:    strings.Contains(lane, "alone"),
			busy:     strings.Contains(lane, "busy"),
			early:    strings.Contains(lane, "early"),
			installs: strings.Contains(row[3], "node"),
		}
	}
	return steps, nil
}

// withTurns adds the ledger's results to a job whose present files have a hash.
func (in input) withTurns(j job, hash string) job {
	for _, row := range in.ledger {
		if row[0] != j.step || row[1] != j.dir {
			continue
		}
		j.hasRun = true
		j.failed = row[3] == "failed"
		// A partial pass clears a failure, or a machine that lacks an optional tool could never do so.
		clears := row[3] == "passed" || row[3] == "partial"
		if row[2] == hash && (clears || j.result != "failed") {
			j.result = row[3]
		}
	}
	j.failed = j.failed || j.result == "failed"
	return j
}
