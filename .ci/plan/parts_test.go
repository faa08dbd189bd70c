package main

// Goal: dividing a package loses no test and no failure. Method: the real step full runs on a small
// module whose tests note their names.

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const notingTest = `package noting

import (
	"os"
	"path"
	"testing"
)

func note(t *testing.T) {
	if err := os.Mkdir("../ran/"+path.Base(t.Name()), 0o700); err != nil || t.Name() == os.Getenv("FAILING") {
		t.Fatal(err)
	}
}
`

// withParts changes to a module with a whole package and one in three parts, and returns their tests.
func withParts(t *testing.T) (names []string) {
	steps := output(t, "cat", "../steps")
	small(t)
	files := map[string]string{
		".ci/table": "full all front -\n", ".ci/steps": steps,
		".ci/costs":   "# costs\nfull ./b:TestB ~99\nfull ./b:TestB1 ~99\nfull ./b:TestGone 99\nfull ./b:rest ?\n",
		"a/a_test.go": notingTest, "b/b_test.go": notingTest,
	}
	names = []string{"TestA", "TestB", "TestB1", "TestB10", "TestB2"}
	for _, name := range names {
		file := "b/b_test.go"
		if name == "TestA" {
			file = "a/a_test.go"
		}
		files[file] += fmt.Sprintf("func %s(t *testing.T) { note(t) }\n", name)
	}
	write(t, files)
	check(t, os.Mkdir("ran", 0o700))
	return names
}

func TestPartsRunEachTestOnceAndLoseNoFailure(t *testing.T) {
	for _, c := range []struct{ failing, totals, pending string }{
		{"", "5 passed, 0 failed", ""}, {"TestA", "4 passed, 1 failed", "full ./a"},
		{"TestB1", "4 passed, 1 failed", "full ./b:TestB1"}, {"TestB2", "4 passed, 1 failed", "full ./b:rest"},
	} {
		t.Run("failing="+c.failing, func(t *testing.T) {
			names := withParts(t)
			t.Setenv("FAILING", c.failing)
			out, err := exec.CommandContext(t.Context(), ".ci/run", "full").CombinedOutput()
			if (err != nil) != (c.failing != "") || !strings.HasSuffix(string(out), "\n"+c.totals+", 0 skipped\n") {
				t.Errorf("got %v and\n%s\nwant %s", err, out, c.totals)
			}
			if got := strings.Fields(output(t, "ls", "ran")); !slices.Equal(slices.Sorted(slices.Values(got)), names) {
				t.Errorf("got the tests %v, want %v", got, names)
			}
			wantPending(t, string(out), c.pending)
		})
	}
}

func TestPartRunsAloneAndHasItsOwnCost(t *testing.T) {
	withParts(t)
	output(t, ".ci/run", "full", "./b:TestB")
	if ran, _ := filepath.Glob("ran/*"); !slices.Equal(ran, []string{"ran/TestB"}) {
		t.Errorf("got the tests %v, want TestB", ran)
	}
	output(t, ".ci/run", "record", "full")
	want := regexp.MustCompile(`^# costs\nfull ./b:TestB \d+ \d+ [1-9]\d+\nfull ./b:TestB1 ~99\nfull ./b:rest \?\n$`)
	if costs := output(t, "cat", ".ci/costs"); !want.MatchString(costs) {
		t.Errorf("got the costs %q, want %s", costs, want)
	}
}

func TestRecordMakesPartsOfTheLongTestsOfTheRest(t *testing.T) {
	withParts(t)
	report := output(t, "cat", ".ci/report/main.go")
	write(t, map[string]string{".ci/report/main.go": regexp.MustCompile(`longTest = \d+`).ReplaceAllString(report, "longTest = 0")})
	output(t, ".ci/run", "full", "./a", "./b")
	output(t, ".ci/run", "record", "full")
	want := "run full ./a ./b:TestB ./b:TestB1 ./b:TestB10 ./b:TestB2 ./b:rest\n"
	if got := output(t, ".ci/run", "plan", "full"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	wantPending(t, "recording new parts", "full ./b:rest")
}

func TestSubtestWithALineLeavesThePartOfItsTest(t *testing.T) {
	withParts(t)
	write(t, map[string]string{
		".ci/costs":   "full ./b:TestB 9\nfull ./b:TestB/0.1 9\nfull ./b:TestB/0.2 9\nfull ./b:rest 9\n",
		"b/b_test.go": notingTest + `func TestB(t *testing.T) { t.Run("0.1/x", note); t.Run("0.2/y", note); t.Run("0.10/z", note) }`,
	})
	for _, c := range []struct{ part, want string }{{"./b:TestB", "z\n"}, {"./b:TestB/0.1", "x\nz\n"}} {
		out := output(t, ".ci/run", "full", c.part)
		if got := output(t, "ls", "ran"); got != c.want || !strings.Contains(out, "pass small"+c.part[1:]+" ") {
			t.Errorf("after %s: got the subtests %q and\n%s\nwant %q and the time of the part", c.part, got, out, c.want)
		}
	}
}

func TestPartIsPendingWhenTestsReturnToIt(t *testing.T) {
	withParts(t)
	write(t, map[string]string{".ci/costs": "full ./b:TestB 9\nfull ./b:TestB/x 9\nfull ./b:TestB1 9\nfull ./b:TestB2 9\nfull ./b:rest 9\n"})
	output(t, ".ci/run", "full", "./b:TestB", "./b:TestB1", "./b:rest")
	write(t, map[string]string{".ci/costs": "full ./b:TestB 9\nfull ./b:TestB1 1\nfull ./b:rest 9\n"})
	wantPending(t, "removing two parts", "full ./a ./b:TestB ./b:rest")
}
