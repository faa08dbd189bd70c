package main

// Goal: the shares leave nothing out, and no edit makes a run too long. Method: the tests divide the
// real table, with the packages that the real script lists.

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

// repository changes to the root, and returns its input without edits.
func repository(t *testing.T) (in input) {
	t.Chdir("../..")
	check(t, read(".ci/table", 5, &in.table))
	check(t, read(".ci/costs", 3, &in.costs))
	in.packages = slices.DeleteFunc(printed(output(t, ".ci/run", "plan", "all"), "run"), func(row []string) bool { return row[1] == "" })
	return in
}

func TestEachStepHasOneRowAndOneFunction(t *testing.T) {
	t.Chdir("../..")
	var table [][]string
	check(t, read(".ci/table", 5, &table))
	steps, err := os.ReadFile(".ci/steps")
	check(t, err)
	var rows, functions []string
	for _, match := range regexp.MustCompile(`(?m)^step_(\S+)\(\)`).FindAllStringSubmatch(string(steps), -1) {
		functions = append(functions, match[1])
	}
	files := "\n" + output(t, "git", "ls-files", "--cached", "--others", "--exclude-standard")
	for _, row := range table {
		rows = append(rows, row[0])
		for prefix := range strings.SplitSeq(row[4], ",") {
			if prefix != "-" && !strings.Contains(files, "\n"+prefix) {
				t.Errorf("step %s waits for edits of %s, which matches no file", row[0], prefix)
			}
		}
	}
	slices.Sort(rows)
	slices.Sort(functions)
	if !slices.Equal(rows, slices.Compact(functions)) {
		t.Errorf("got the rows\n%v\nwant one for each function:\n%v", rows, functions)
	}
}

func TestSharesHaveEachStepAndEachPackageOnce(t *testing.T) {
	in := repository(t)
	all, err := in.jobs()
	check(t, err)
	want := map[[2]string]int{}
	for _, row := range in.table {
		if row[1] != "core" && len(in.packagesOf(row[0])) == 0 {
			want[[2]string{row[0], ""}] = 1
		}
	}
	for _, row := range in.packages {
		want[[2]string(row)] = 1
	}
	root, err := os.Getwd()
	check(t, err)
	for dir := range strings.FieldsSeq(output(t, "go", "list", "-tags", "integration,invariants", "-f", "{{if or .TestGoFiles .XTestGoFiles}}{{.Dir}}{{end}}", "./...")) {
		if !regexp.MustCompile(`/testkit/(arch|compile|doc)test$`).MatchString(dir) { // the core has these
			name := "." + strings.TrimPrefix(dir, root)
			want[[2]string{"full", name}] = 1 - want[[2]string{"full", name + ":rest"}] // whole, or in parts
		}
	}
	for _, j := range slices.Concat(divide(all)...) {
		want[[2]string{j.step, j.dir}]--
	}
	for name, missing := range want {
		if missing != 0 {
			t.Errorf("%v is in %d shares, want 1", name, 1-missing)
		}
	}
}

func TestEachShareFitsIntoARunIfEverythingIsEdited(t *testing.T) {
	all, err := repository(t).jobs()
	check(t, err)
	for i := range all {
		all[i].edited = 1 + i%7
	}
	for turn, share := range divide(all) {
		chosen := fill(share, all, remaining(coreSeconds, false))
		if got := estimate(chosen); coreSeconds+got > runSeconds || len(chosen) <= len(share) || !slices.Equal(chosen[:len(share)], share) {
			t.Errorf("share %d takes %d s with %d edited jobs, want at most %d s and some jobs: divide the longest of %v",
				turn, got, len(chosen)-len(share), runSeconds-coreSeconds, share)
		}
	}
}

func TestSlowCoreShortensTheShare(t *testing.T) {
	share := []job{{step: "a", seconds: 200}, {step: "b", seconds: 200}}
	for _, c := range []struct {
		minutes int
		cold    bool
		want    int
	}{{13, false, 2}, {20, false, 1}, {24, false, 0}, {24, true, 2}, {30, true, 1}, {36, true, 0}} {
		if got := fill(share, share, remaining(60*c.minutes, c.cold)); len(got) != c.want {
			t.Errorf("after %d minutes, cold %v: got %v, want %d jobs", c.minutes, c.cold, got, c.want)
		}
	}
}

func TestPlanNamesEverythingThatItLeavesOut(t *testing.T) {
	t.Chdir("../..")
	t.Setenv("CI_BASE", "HEAD")
	t.Setenv("CI_SHARE", "1")
	plan := output(t, ".ci/run", "plan")
	got, want := append(printed(plan, "run"), printed(plan, ".ci/run")...), printed(output(t, ".ci/run", "plan", "all"), "run")
	slices.SortFunc(got, slices.Compare)
	slices.SortFunc(want, slices.Compare)
	if !slices.EqualFunc(got, want, slices.Equal) || !strings.HasPrefix(plan, "share 1 of ") {
		t.Errorf("got\n%s\nwant share 1, and once each of %v", plan, want)
	}
}

func TestEditsSelectJobs(t *testing.T) {
	in := input{
		table:    [][]string{{"vet", "core", "back", "-", "-"}, {"drill", "share", "front", "-", "x/,go.mod"}, {"full", "share", "front", "-", "-"}},
		costs:    [][]string{{"drill", "-", "400"}, {"full", "./a", "300"}, {"full", "./a/b", "300"}},
		packages: [][]string{{"full", "."}, {"full", "./a"}, {"full", "./a/b"}},
	}
	for _, c := range []struct {
		claim, edits string
		elapsed      int
		want         string
	}{
		{"documents select nothing", "9 a/DESIGN.md,9 x/README.md", 0, ""},
		{"a path selects its step", "1 go.mod", 0, "drill"},
		{"the root has only its Go files", "1 app.go", 0, "full."},
		{"a file selects the nearest package", "0 a/b/testdata/c/golden", 0, "full./a/b"},
		{"the most edited job comes first", "1 x/y.go,2 a/a.go,3 a/b/b.go", 0, "full./a/b full./a drill"},
		{"a job that does not fit yields to a shorter one", "3 a/a.go,2 x/y.go,1 app.go", runSeconds - 450, "full./a full."},
		{"edits have some time after a slow core", "2 a/a.go,1 app.go", 2 * runSeconds, "full."},
	} {
		in.edits = nil
		for edit := range strings.SplitSeq(c.edits, ",") {
			in.edits = append(in.edits, strings.Fields(edit))
		}
		all, err := in.jobs()
		check(t, err)
		var got []string
		for _, j := range fill(nil, all, remaining(c.elapsed, false)) {
			got = append(got, j.step+j.dir)
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %v, want %q", c.claim, got, c.want)
		}
	}
}

func TestStepWithoutAShareOrACostIsRefused(t *testing.T) {
	for part, want := range map[string]string{"-": "want core or share", "share": "has no cost"} {
		_, err := input{table: [][]string{{"drill", part, "front", "-", "-"}}}.jobs()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("part %s: got %v, want %q", part, err, want)
		}
	}
}
