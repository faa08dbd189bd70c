package main

// Goal: the plan leaves nothing out. Method: the tests read the real
// table, with the packages that the real script lists.

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// output returns the output of a command that has to pass.
func output(t *testing.T, words ...string) string {
	t.Helper()
	var errors strings.Builder
	command := exec.CommandContext(t.Context(), words[0], words[1:]...)
	command.Stderr = &errors
	out, err := command.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%s%s", words, err, out, &errors)
	}
	return string(out)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// printed returns the steps and packages of the lines of a plan that begin with a word.
func printed(plan, word string) (rows [][]string) {
	for line := range strings.Lines(plan) {
		words := strings.Fields(line)
		if len(words) < 2 || words[0] != word {
			continue
		}
		if len(words) == 2 {
			words = append(words, "")
		}
		for _, dir := range words[2:] {
			rows = append(rows, []string{words[1], dir})
		}
	}
	return rows
}

func TestEachStepHasOneRowAndOneFunction(t *testing.T) {
	t.Chdir("../..")
	var table [][]string
	check(t, read(".ci/table", 4, &table))
	steps, err := os.ReadFile(".ci/steps")
	check(t, err)
	var rows, functions []string
	for _, match := range regexp.MustCompile(`(?m)^step_(\S+)\(\)`).FindAllStringSubmatch(string(steps), -1) {
		functions = append(functions, match[1])
	}
	files := "\n" + output(t, "git", "ls-files", "--cached", "--others", "--exclude-standard")
	for _, row := range table {
		rows = append(rows, row[0])
	}
	readers, err := readLists(".ci/readers")
	check(t, err)
	endsNoPath := func(end string) bool { return !strings.Contains(files, end+"\n") }
	for step, ends := range readers {
		if !slices.Contains(rows, step) || len(ends) == 0 || slices.ContainsFunc(ends, endsNoPath) {
			t.Errorf(".ci/readers has %s %v, want a step and the ends of paths", step, ends)
		}
	}
	slices.Sort(rows)
	slices.Sort(functions)
	if !slices.Equal(rows, slices.Compact(functions)) {
		t.Errorf("got the rows\n%v\nwant one for each function:\n%v", rows, functions)
	}
}

func TestPlanHasEachStepAndEachPackageOnce(t *testing.T) {
	t.Chdir("../..")
	withEmptyLedger(t)
	var table [][]string
	check(t, read(".ci/table", 4, &table))
	plan := output(t, ".ci/run", "plan", "all")
	got := map[[2]string]int{}
	steps := map[string]bool{}
	for _, row := range printed(plan, "run") {
		got[[2]string(row)]++
		steps[row[0]] = true
	}
	for _, row := range table {
		standsInFull := row[0] == "integration" || row[0] == "model"
		if steps[row[0]] == standsInFull {
			t.Errorf("the whole run has the step %s: got %v", row[0], steps[row[0]])
		}
	}
	root, err := os.Getwd()
	check(t, err)
	for dir := range strings.FieldsSeq(output(t, "go", "list", "-tags", "integration,invariants", "-f", "{{if or .TestGoFiles .XTestGoFiles}}{{.Dir}}{{end}}", "./...")) {
		if !regexp.MustCompile(`/testkit/(arch|compile|doc)test$`).MatchString(dir) { // the step repository has these
			name := "." + strings.TrimPrefix(dir, root)
			if count := got[[2]string{"full", name}] + got[[2]string{"full", name + ":rest"}]; count != 1 {
				t.Errorf("got %s %d times, want it once: whole, or in parts", name, count)
			}
		}
	}
}

func TestEachTestFileIsInSomeJobOfAll(t *testing.T) {
	t.Chdir("../..")
	files := func(tags string, packages ...string) []string {
		const format = `{{range .TestGoFiles}}{{$.Dir}}/{{.}} {{end}}{{range .XTestGoFiles}}{{$.Dir}}/{{.}} {{end}}`
		return strings.Fields(output(t, append([]string{"go", "list", "-tags", tags, "-f", format}, packages...)...))
	}
	kept := strings.Fields(output(t, ".ci/run", "plan", "no-invariants"))[2:]
	if !slices.Contains(kept, "./bench") || !slices.Contains(kept, "./server") {
		t.Errorf("got %v without the tag invariants, want also ./bench and ./server", kept)
	}

	// These are the files of readme-tests, of full and repository, and of no-invariants.
	covered := slices.Concat(files("", "./..."), files("integration,invariants", "./..."), files("integration", kept...))
	for _, name := range files("integration", "./...") {
		if !slices.Contains(covered, name) {
			t.Errorf("no job of the whole run has %s", name)
		}
	}
}

func TestRaceHasTheSimulator(t *testing.T) {
	t.Chdir("../..")
	if got := strings.Fields(output(t, ".ci/run", "plan", "race")); !slices.Contains(got, "./holdfasttest") {
		t.Errorf("got %v, want also ./holdfasttest", got)
	}
}

func TestStepWithoutAPartOrACostIsRefused(t *testing.T) {
	for part, want := range map[string]string{"-": "want core, plain", "all": "has no cost"} {
		_, err := input{table: [][]string{{"drill", part, "front", "-"}}, jobs: [][]string{{"drill", "-", ""}}}.allJobs()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("part %s: got %v, want %q", part, err, want)
		}
	}
}
