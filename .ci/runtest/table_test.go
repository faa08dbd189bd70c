package runtest

// Goal: the runs leave nothing out. Method: the tests read the real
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

// planned returns the steps and packages of a run, sorted.
func planned(t *testing.T, words ...string) (jobs []string) {
	for _, row := range printed(output(t, append([]string{".ci/run", "plan"}, words...)...), "run") {
		jobs = append(jobs, strings.TrimSpace(strings.Join(row, " ")))
	}
	slices.Sort(jobs)
	return jobs
}

func TestEachStepHasOneValidRowAndOneFunction(t *testing.T) {
	t.Chdir("../..")
	// Only the step integration is in a plain run alone, because full has its tests.
	const lane = ` +(first|tests|node|drills|back|alone) +`
	valid := regexp.MustCompile(`^(integration +plain +tests +-|\S+ +(plain,)?all` + lane + `-|\S+ +(all,)?long` + lane + `([1-8]|each)) +\S+$`)
	usesNode := regexp.MustCompile(` (tests|drills) .*[ ,]node\b`)

	var rows, functions []string
	for _, row := range regexp.MustCompile(`(?m)^[^#\n].*`).FindAllString(output(t, "cat", ".ci/table"), -1) {
		rows = append(rows, strings.Fields(row)[0])
		if !valid.MatchString(row) || usesNode.MatchString(row) {
			t.Errorf("this row breaks a rule at the top of .ci/table: %s", row)
		}
	}
	for _, match := range regexp.MustCompile(`(?m)^step_(\S+)\(\)`).FindAllStringSubmatch(output(t, "cat", ".ci/steps", ".ci/drills"), -1) {
		functions = append(functions, match[1])
	}

	slices.Sort(rows)
	slices.Sort(functions)
	if !slices.Equal(rows, functions) {
		t.Errorf("got the rows\n%v\nwant one for each function:\n%v", rows, functions)
	}
}

func TestAllAndLongHaveEachPackageOnce(t *testing.T) {
	t.Chdir("../..")
	root, err := os.Getwd()
	check(t, err)
	var want []string
	for dir := range strings.FieldsSeq(output(t, "go", "list", "-tags", "integration,invariants", "-f", "{{if or .TestGoFiles .XTestGoFiles}}{{.Dir}}{{end}}", "./...")) {
		if !regexp.MustCompile(`/testkit/(arch|compile|doc)test$`).MatchString(dir) { // the step repository has these
			want = append(want, "full ."+strings.TrimPrefix(dir, root))
		}
	}
	slices.Sort(want)

	for _, run := range []string{"all", "long"} {
		got := slices.DeleteFunc(planned(t, run), func(job string) bool { return !strings.HasPrefix(job, "full ") })
		if !slices.Equal(got, want) {
			t.Errorf("%s has\n%v\nwant\n%v", run, got, want)
		}
	}
}

func TestShardsOfGitHubHaveEachJobOfLongOnce(t *testing.T) {
	t.Chdir("../..")
	var got []string
	for _, shard := range regexp.MustCompile(`\b\d+/\d+\b`).FindAllString(output(t, "grep", "shard: \\[", ".github/workflows/long.yaml"), -1) {
		got = append(got, planned(t, "long", shard)...)
	}

	slices.Sort(got)
	if want := planned(t, "long"); !slices.Equal(got, want) {
		t.Errorf("the shards have\n%v\nwant\n%v", got, want)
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

func TestRaceHasTheServerAndAUserOfTheSimulator(t *testing.T) {
	t.Chdir("../..")
	got := planned(t, "race")
	for _, want := range []string{"race ./server", "race ./internal/node", "race ./examples/saga/shop"} {
		if !slices.Contains(got, want) {
			t.Errorf("got %v, want also %s", got, want)
		}
	}
}
