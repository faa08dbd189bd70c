package main

// Goal: each kind of input puts its job back, and no other edit does. Method: one file of a small tree
// changes at a time. Two more tests check the inputs of the real repository.

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// smallTree has the package a, which imports b, which imports c. The package d is unrelated.
var smallTree = map[string]string{
	"go.mod":       "module small\n",
	"go.work":      "replace example.com/z => ./d/z\n",
	".ci/table":    "drill\nvet\n",
	".ci/readers":  "",
	".ci/subjects": "drill ./a\n",
	"a/a.go":       `package a; import "small/b"`,
	"a/sub/sub.go": "package sub",
	"b/b.go":       `package b; import "small/c"`,
	"b/b_test.go":  `package b; import "small/d"`,
	"c/c.go":       "package c\n//go:embed help.md testdata/*.c all:sub\nvar files embed.FS",
	"c/sub/sub.go": "package sub",
	"d/d.go":       "package d",
	"d/z/z.go":     "package z",
	"dtest/d.go":   `package dtest; const data = "../d/data"`,
	"e/go.mod":     "module small/e\n",
	"e/f/f.go":     `package f; import "small/d"`,
}

func fingerprintsOf(t *testing.T, files map[string]string) map[string]fingerprint {
	t.Helper()
	write(t, files)
	var listing strings.Builder
	for _, name := range slices.Sorted(maps.Keys(files)) {
		fmt.Fprintf(&listing, "100644 %x 0\t%s\n", sha256.Sum256([]byte(files[name])), name)
	}

	found, err := readFingerprints(listing.String())
	check(t, err)
	return found
}

// aroundEdit returns the fingerprints of the small tree with more files, before and after a file is edited or added.
func aroundEdit(t *testing.T, more map[string]string, name string) (before, after map[string]fingerprint) {
	t.Chdir(t.TempDir())
	files := maps.Clone(smallTree)
	maps.Copy(files, more)
	before = fingerprintsOf(t, files)

	files[name] += "\n"
	return before, fingerprintsOf(t, files)
}

// wantInputs checks that an edit of each input changes the hash of a job, and that one of the others changes nothing.
func wantInputs(t *testing.T, more map[string]string, job, inputs, others string) {
	t.Helper()
	for name := range strings.FieldsSeq(inputs) {
		if before, after := aroundEdit(t, more, name); before[job].hash == after[job].hash {
			t.Errorf("%s keeps its pass after an edit of %s", job, name)
		}
	}
	for name := range strings.FieldsSeq(others) {
		if before, after := aroundEdit(t, more, name); before[job] != after[job] {
			t.Errorf("%s has another hash or seed after an edit of %s", job, name)
		}
	}
}

func TestEachKindOfInputPutsItsJobBack(t *testing.T) {
	for _, c := range []struct{ kind, test, inputs, others string }{
		{"own files", "", "a/a.go a/a_test.go a/testdata/x.md a/testdata/x/x.go", "a/README.md a/sub/sub.go d/d.go root.go"},
		{"imports, without their tests", "", "b/b.go c/c.go c/c.s", "b/b_test.go b/testdata/golden d/d.go"},
		{"an import of the test", `import ("small"; "small/d")`, "root.go d/d.go", "root_test.go"},
		{"embedded files", "", "c/help.md c/testdata/disk.c c/sub/page.html", "c/README.md c/testdata/golden"},
		{"files outside of packages", "", "go.mod go.sum .ci/steps .ci/report/main.go deploy/x.yaml", "docs/x.md .ci/costs bench/results/x.txt .ci/plan/x_test.go"},
		{"a replaced module", "", "d/z/z.go", "e/go.mod e/f/f.go"},
		{"a named path", `const p = "../d/testdata/golden"`, "d/testdata/golden", "e/f/f.go"},
		{"a file beside a named one", `const p = "../d/README.md"`, "d/README.md d/bank.js", "docs/x.md e/f/f.go"},
		{"a named directory", `var p = "../e/" + name`, "e/f/f.go", "d/d.go"},
		{"a joined path", `var p = filepath.Join("..", "d", name)`, "d/data", "e/f/f.go"},
		{"a path in a command", "const p = `node ../d/bank.js`", "d/bank.js", "e/f/f.go"},
		{"a path into a package below", `const p = "sub/sub.go"`, "a/sub/sub.go", "d/d.go"},
		{"a path that a helper names", `import "small/dtest"`, "d/data", "e/f/f.go"},
		{"a computed document", `var p = name + ".md"`, "docs/x.md", "d/d.go"},
		{"the root", `const p = "cd ../ && make"`, "d/d_test.go", "docs/x.md"},
		{"the working directory", `var p, _ = os.Getwd()`, "d/d_test.go", ""},
		{"the go command", `var c = exec.Command("go", arguments...)`, "d/d_test.go", "docs/x.md"},
		{"the go command through a helper", `var c = run(t, "go", "build", program)`, "d/d.go", ""},
		{"the go command through a shell", `var c = shell("go build " + program)`, "d/d.go", ""},
		{"the go command through a library", `import "golang.org/x/tools/go/packages"`, "d/d.go", ""},
		{"words that are no path or command", `var c = signal("..", "go") // see ../d`, "", "d/d.go"},
		{"a syntax error", `import "small/d"; func {`, "d/d.go", "e/f/f.go"},
	} {
		t.Run(c.kind, func(t *testing.T) {
			more := map[string]string{"a/a_test.go": "//go:build rare\n\npackage a\n" + c.test}
			wantInputs(t, more, "./a", c.inputs, c.others)
			wantInputs(t, more, "drill", c.inputs, c.others)
		})
	}
}

func TestScriptNamesPathsFromItsOwnDirectory(t *testing.T) {
	wantInputs(t, map[string]string{"a/testdata/page.js": "import '../../d/x.js'"}, "./a", "d/x.js", "e/f/f.go")
}

func TestSubjectsNarrowInputs(t *testing.T) {
	const runsGo = `package a; var c = exec.Command("go", "build", "../dtest")`
	for _, c := range []struct{ line, job, inputs, others string }{
		{"", "vet", "d/d_test.go .ci/plan/x_test.go", "docs/x.md"},
		{"vet ./gone", "vet", "d/d_test.go", ""},
		{"vet ./e/...", "vet", "e/go.mod e/f/f_test.go d/d.go", "a/a.go"},
		{"a/a_test.go ./e/f", "./a", "e/f/f.go d/d.go", "root.go"},
		{"a/a_test.go programs", "./a", "d/d.go d/bank.js", "d/d_test.go"},
		{"a/a_test.go -", "./a", "dtest/d.go", "d/d.go"},
		{"a/a.go -", "./a", "d/d_test.go", ""},
	} {
		t.Run(c.line, func(t *testing.T) {
			wantInputs(t, map[string]string{".ci/subjects": c.line, "a/a_test.go": runsGo}, c.job, c.inputs, c.others)
		})
	}
}

func TestSeedFollowsCodeAndNotDocuments(t *testing.T) {
	for name, want := range map[string]bool{"b/b.go": true, "docs/x.md": false} {
		before, after := aroundEdit(t, map[string]string{"a/a_test.go": `package a; const p = "../docs/x.md"`}, name)
		if got := before["./a"].seed != after["./a"].seed; got != want {
			t.Errorf("an edit of %s changes the seed: got %v, want %v", name, got, want)
		}
	}
}

func realTree(t *testing.T) *tree {
	t.Chdir("../..")
	subjects, err := readLists(".ci/subjects")
	check(t, err)
	listing := output(t, "bash", "-c", `scratch=$0; source .ci/ledger; tree_files`, t.TempDir())
	repository, err := readTree(listing, subjects)
	check(t, err)
	return repository
}

func TestRealJobsHaveTheirHiddenInputs(t *testing.T) {
	repository := realTree(t)
	for _, c := range []struct {
		dir, name string
		want      bool
	}{
		{"internal/cli/karcli", "examples/kar-js/bank.js", true},
		{"internal/store/lsm", "internal/store/lsm/zstd/go.mod", true},
		{"internal/testkit/crashtest/rolling", "internal/testkit/releasetest/releasetest.go", true},
		{"internal/testkit/crashtest/rolling", "server/release_formats_test.go", false},
		{"internal/testkit/crashtest/ordinary", "server/stop.go", true},
		{"internal/testkit/crashtest/ordinary", "server/release_formats_test.go", false},
		{"server", "internal/testkit/model/model_test.go", false},
	} {
		found := repository.newClosure()
		found.addPackage(c.dir)

		files := repository.matching(c.name)
		if len(files) != 1 || found.inputs[files[0]] != c.want {
			t.Errorf("%s is an input of %s: want %v; see .ci/subjects", c.name, c.dir, c.want)
		}
	}
}

// packagesOfStep returns the paths in the function of a step, and in the functions that it calls.
func packagesOfStep(t *testing.T, step string) []string {
	const definitions = `source .ci/steps; declare -f $(declare -f "step_$0" | grep -oE '[a-z][a-z_-]+') || true`
	patterns := regexp.MustCompile(` \./[\w./{},-]+`).FindAllString(output(t, "bash", "-c", definitions, step), -1)
	return strings.Fields(output(t, "bash", "-c", "echo"+strings.Join(patterns, "")))
}

func TestSubjectsExistAndHaveThePackagesOfTheirSteps(t *testing.T) {
	repository := realTree(t)
	steps, err := readLists(".ci/table")
	check(t, err)

	for name, subjects := range repository.subjects {
		for _, subject := range subjects {
			if subject != "-" && subject != "programs" && len(repository.packagesOf(subject)) == 0 {
				t.Errorf("%s has the subject %s, which is no package", name, subject)
			}
		}

		if steps[name] == nil {
			if _, err := os.Stat(name); err != nil {
				t.Errorf(".ci/subjects has %s, want a step or a file", name)
			}
			continue
		}
		for _, used := range packagesOfStep(t, name) {
			// Only a step that has changed into a nested module may use that pattern.
			if used != "./..." && !slices.Contains(subjects, used) {
				t.Errorf("step %s uses %s, which its line in .ci/subjects lacks", name, used)
			}
		}
	}
}
