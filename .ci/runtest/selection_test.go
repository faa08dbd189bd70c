package runtest

// Goal: neither a build tag nor a pattern hides a test from the gate. Method: the real steps run on a
// small module whose tests note their names.

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// notingTest begins a test file whose tests note their names.
const notingTest = `package noting
import ("os"; "testing")
func note(t *testing.T) { if err := os.Mkdir("../ran/"+t.Name(), 0o700); err != nil { t.Fatal(err) } }
`

// withTags changes to a module in which the package a is plain, b is mixed and c is tagged as a whole.
func withTags(t *testing.T) {
	const tag = "//go:build integration\n\n"
	steps := output(t, "cat", "../steps")
	small(t)
	write(t, map[string]string{
		".ci/table":        "readme-tests plain tests - -\nintegration plain tests - -\nsome plain tests - -\nfull all tests - -\n",
		".ci/steps":        steps + "longest=(./b)\nstep_some() { untagged tests $ARGUMENTS; }\n",
		"a/a_test.go":      notingTest + `func TestA(t *testing.T) { note(t); t.Run("case", func(*testing.T) {}) }`,
		"b/b_test.go":      notingTest + "func TestB(t *testing.T) { note(t) }\nfunc TestC(*testing.T) {}\n",
		"b/tagged_test.go": tag + "package noting\nimport \"testing\"\nfunc TestB1(t *testing.T) { note(t) }\n",
		"c/c_test.go":      tag + notingTest + "func TestC(t *testing.T) { note(t) }\n",
		"d/d.go":           "package d\n",
	})
	check(t, os.Mkdir("ran", 0o700))
}

func TestStepsDivideTestsByTheirTag(t *testing.T) {
	for step, want := range map[string]string{
		"readme-tests": "TestA\nTestB\n", "integration": "TestB1\nTestC\n", "full": "TestA\nTestB\nTestB1\nTestC\n",
	} {
		t.Run(step, func(t *testing.T) {
			withTags(t)
			output(t, ".ci/run", step)
			if got := output(t, "ls", "ran"); got != want {
				t.Errorf("got the tests %q, want %q", got, want)
			}
		})
	}
}

func TestAllRunsEachTestInTheBuildsThatItNeeds(t *testing.T) {
	withTags(t)
	const noteBuild = `package p
import ("os"; "testing")
func %s(t *testing.T) { os.MkdirTemp("../ran", t.Name()+"-full"+os.Getenv("HOLDFAST_FULL_TEST")+"-*") }
`
	tagged := func(tags, name string) string { return "//go:build " + tags + "\n\n" + fmt.Sprintf(noteBuild, name) }
	write(t, map[string]string{
		".ci/table":        "integration plain tests - -\nno-invariants all tests - -\nfull all tests - -\n",
		"server/x_test.go": tagged("integration", "TestServer"),
		"e/e_test.go":      tagged("integration", "TestReads") + "// invariant.Enabled\n",
		"f/f_test.go":      tagged("integration && !invariants", "TestOff"),
	})

	output(t, ".ci/run", "all")

	got := strings.Fields(regexp.MustCompile(`-\d+`).ReplaceAllString(output(t, "ls", "ran"), ""))
	slices.Sort(got)
	want := strings.Fields("TestA TestB TestB1 TestC TestOff-full TestReads-full TestReads-full1 TestServer-full TestServer-full1")
	if !slices.Equal(got, want) {
		t.Errorf("got the tests %v, want %v", got, want)
	}
}

func TestFailureOfOnePackageIsRepeatedAlone(t *testing.T) {
	withTags(t)
	write(t, map[string]string{"c/d_test.go": "package noting\nimport \"testing\"\nfunc TestD(t *testing.T) { t.Fail() }\n"})

	out, err := watched(t, "", 0, "long", "./a", "./c")

	if err == nil || !strings.Contains(out, "repeat with: CI_SEED=7 .ci/run long full ./c\n") {
		t.Errorf("got %v and\n%s\nwant the advice to repeat ./c in its long form", err, out)
	}
}

func TestRaceInAChildFailsTheStepAlthoughItsTestPasses(t *testing.T) {
	withTags(t)
	write(t, map[string]string{
		".ci/table": "race all tests - cc\n",
		"racy/main.go": `package main
func main() { n, done := 0, make(chan bool); go func() { n++; done <- true }(); n++; <-done }`,
		"racy/main_test.go": `package main
import ("os/exec"; "testing")
func TestChild(*testing.T) { exec.Command("go", "run", ".").Run() }`,
	})

	out, err := watched(t, "", 0, "race", "./racy")

	if err == nil || !strings.Contains(out, "pass small/racy") || !strings.Contains(out, "WARNING: DATA RACE") {
		t.Errorf("got %v and\n%s\nwant a failure with the report of the race", err, out)
	}
}

func TestPatternThatMatchesNothingInAPackageFails(t *testing.T) {
	for arguments, want := range map[string]string{
		"-run TestA ./a ./b": "\nfail small/b ", "-run TestA ./a ./d": "\nfail small/d ", "-run TestA/other ./a": "\nfail small/a ",
	} {
		t.Run(arguments, func(t *testing.T) {
			withTags(t)
			t.Setenv("ARGUMENTS", arguments)
			out, err := exec.CommandContext(t.Context(), ".ci/run", "some").CombinedOutput()
			if err == nil || !strings.Contains(string(out), want) {
				t.Errorf("got %v and\n%s\nwant a failure with %q", err, out, want)
			}
		})
	}
}
