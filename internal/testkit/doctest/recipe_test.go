//go:build integration

package doctest

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

const (
	companionDir = "internal/testkit/doctest/testdata/guide"
	helperFile   = "internal/testkit/doctest/testdata/check/check.go"
)

var (
	testFunction = regexp.MustCompile(`(?m)^func (Test\w*)\(\w+ \*testing\.T\)`)
	mainClause   = regexp.MustCompile(`(?m)^package main$`)
)

// TestRecipesKeepTheirPromises runs the tests that the pages print, and their companions.
func TestRecipesKeepTheirPromises(t *testing.T) {
	fulltest.Slow(t, "builds the recipes")
	t.Parallel()
	list, err := programs(slices.DeleteFunc(documents(t), func(b block) bool { return inTutorial(b) || needsLibraries(b) }))
	if err != nil {
		t.Fatal(err)
	}
	pageEnds, planted := testedStages(t)
	list = append(list, pageEnds...)

	// The README's program replaces the main.go of a new project, whose test stays.
	addFile(t, list, "README.md", "main_test.go", newProject(t)["main_test.go"])
	addCompanions(t, list)
	list = slices.DeleteFunc(list, func(p snippets) bool { return len(testsOf(p)) == 0 })
	firstDraft := withClockInInput(t, list)
	binary := buildTests(t, append(list, planted, firstDraft))

	for _, p := range list {
		t.Run(p.dir, func(t *testing.T) {
			out, err := runTests(t, binary, p)
			if err != nil {
				t.Fatalf("%s: %v\n%s", p.document, err, out)
			}
			for _, name := range testsOf(p) {
				if !strings.Contains(out, "--- PASS: Test_"+p.dir+"/"+name+" ") {
					t.Errorf("%s: %s has not run:\n%s", p.document, name, out)
				}
			}
		})
	}
	t.Run("the planted mistake", func(t *testing.T) {
		const want = "not finally: one tea is taken and paid once"
		if out, err := runTests(t, binary, planted); err == nil || !strings.Contains(out, want) {
			t.Errorf("got %v, want a failure with %q:\n%s", err, want, out)
		}
	})
	t.Run("the clock in an input", func(t *testing.T) {
		const want = "At was"
		if out, err := runTests(t, binary, firstDraft); err == nil || !strings.Contains(out, want) {
			t.Errorf("got %v, want a failure with %q:\n%s", err, want, out)
		}
	})
}

// withClockInInput returns the program of the page on Temporal with the mistake that its test is said to find.
func withClockInInput(t *testing.T, list []snippets) snippets {
	t.Helper()
	const right, wrong = "At: ctx.Now()", "At: time.Now()"
	for _, p := range list {
		for name, text := range p.files {
			if p.document == temporalPage && strings.Contains(text, right) {
				p.dir += "_clock"
				p.files = maps.Clone(p.files)
				p.files[name] = strings.Replace(text, right, wrong, 1)
				return p
			}
		}
	}
	t.Fatalf("%s has no tested program with %q", temporalPage, right)
	return snippets{}
}

// testedStages returns the tutorial's project at the end of each page, and when it first has the test
// that finds its planted mistake.
func testedStages(t *testing.T) (pageEnds []snippets, planted snippets) {
	t.Helper()
	made := stages(t)
	last := map[string]snippets{}
	for _, b := range documents(t) {
		stage, ok := made[b]
		if !ok {
			continue
		}
		last[b.document] = stage
		if planted.dir == "" && stage.files["order_test.go"] != "" {
			planted = stage
		}
	}

	for _, page := range slices.Sorted(maps.Keys(last)) {
		pageEnds = append(pageEnds, last[page])
	}
	return pageEnds, planted
}

// addCompanions adds each file under companionDir to the page of the guide that has its path.
func addCompanions(t *testing.T, list []snippets) {
	t.Helper()
	names, err := fs.Glob(os.DirFS(moduleRoot(t)), companionDir+"/*/*")
	if err != nil || len(names) == 0 {
		t.Fatalf("%s has no companion: %v", companionDir, err)
	}
	for _, name := range names {
		page := "docs/guide" + strings.TrimSuffix(strings.TrimPrefix(name, companionDir), "_test.go") + ".md"
		addFile(t, list, page, "companion_test.go", "//line "+name+":1\n"+contents(t, name))
	}
}

// addFile adds a file to the first program of a document that has the same package name.
func addFile(t *testing.T, list []snippets, document, name, text string) {
	t.Helper()
	clause := packageClause(text)
	for _, p := range list {
		for _, file := range p.files {
			if p.document == document && packageClause(file) == clause {
				p.files[name] = text
				return
			}
		}
	}
	t.Fatalf("%s has no package %q for its %s", document, clause, name)
}

// testsOf returns the names of a program's tests.
func testsOf(p snippets) (names []string) {
	for _, text := range p.files {
		for _, match := range testFunction.FindAllStringSubmatch(text, -1) {
			names = append(names, match[1])
		}
	}
	slices.Sort(names)
	return names
}

// buildTests builds the tests of all programs into one binary, because go test would link the server once for each.
func buildTests(t *testing.T, list []snippets) (binary string) {
	t.Helper()
	packages := []snippets{{dir: "check", files: map[string]string{"check.go": contents(t, helperFile)}}}
	var imports, tests strings.Builder
	for _, p := range list {
		packages = append(packages, importable(p))
		fmt.Fprintf(&imports, "import %s %q\n", p.dir, "snippets/"+p.dir)
		fmt.Fprintf(&tests, "func Test_%s(t *testing.T) {\n", p.dir)
		for _, name := range testsOf(p) {
			fmt.Fprintf(&tests, "t.Run(%q, %s.%s)\n", name, p.dir, name)
		}
		tests.WriteString("}\n")
	}
	dir := newModule(t, packages)
	write(t, filepath.Join(dir, "all_test.go"), "package all\nimport \"testing\"\n"+imports.String()+tests.String())

	binary = filepath.Join(dir, "all.test")
	build := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-o", binary)
	build.Dir = dir
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build the recipes: %v\n%s", err, out)
	}
	return binary
}

// importable returns a program as an ordinary package, which exports its tests.
func importable(p snippets) snippets {
	files := map[string]string{}
	for name, text := range p.files {
		files[strings.Replace(name, "_test.go", "_tests.go", 1)] = mainClause.ReplaceAllString(text, "package command")
	}
	p.files = files
	return p
}

// runTests runs the tests of one program in the binary of buildTests.
func runTests(t *testing.T, binary string, p snippets) (output string, err error) {
	command := exec.CommandContext(t.Context(), binary, "-test.v", "-test.timeout=10m", "-test.run=^Test_"+p.dir+"$")
	command.Dir = t.TempDir()
	out, err := command.CombinedOutput()
	return string(out), err
}
