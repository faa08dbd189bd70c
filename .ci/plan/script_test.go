package main

// Goal: .ci/run loses no failure and no skip. Method: a copy of it runs a table of small steps.

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const smallTable = `early core front -
beside core back -
needy core front history
late core front -
parts core front -
`

const smallSteps = `baseline=none
newest=none
step_early() { false; echo 'after a failed command'; }
step_beside() { false | true; }
step_needy() { echo 'without its tool'; }
step_late() { echo "late has $seed"; }
packages_parts() { echo ./a; echo ./b; }
step_parts() { echo "parts has $*"; printf 'pass small%s 3.2s\n' "${@#.}" | noting; }
`

func write(t *testing.T, files map[string]string) {
	t.Helper()
	for name, text := range files {
		check(t, os.MkdirAll(filepath.Dir(name), 0o700))
		check(t, os.WriteFile(name, []byte(text), 0o600))
	}
}

// withEmptyLedger gives the script a new cache, but keeps that of Go.
func withEmptyLedger(t *testing.T) {
	t.Setenv("GOCACHE", strings.TrimSpace(output(t, "go", "env", "GOCACHE")))
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
}

// small changes to a new module that has the script and the small steps.
func small(t *testing.T) {
	root := t.TempDir()
	check(t, os.CopyFS(filepath.Join(root, ".ci", "plan"), os.DirFS(".")))
	output(t, "cp", "-R", "../run", "../ledger", "../measure", "../overlap", "../processes", "../pending", "../readers", "../parts",
		"../tagged", "../tools", "../report", "../kafka", filepath.Join(root, ".ci"))
	withEmptyLedger(t)
	t.Setenv("CI_SEED", "7")
	t.Setenv("CI_MEMORY", "8192")
	t.Setenv("GOMAXPROCS", "2")
	t.Chdir(root)
	write(t, map[string]string{
		"go.mod": "module small\n\ngo 1.26\n", ".ci/table": smallTable, ".ci/steps": smallSteps, ".ci/costs": "# costs\nparts ./b 9\nparts ./gone 1\n", "a/x": "", "b/x": "",
		".ci/subjects": "",
	})
	output(t, "git", "init", "--quiet")
	commit(t)
}

func commit(t *testing.T) {
	output(t, "git", "-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false", "commit", "--quiet", "--allow-empty", "--message=begin")
}

func TestRunGoesOnAfterFailuresAndNamesThem(t *testing.T) {
	small(t)
	bytes, err := exec.CommandContext(t.Context(), ".ci/run").CombinedOutput()
	out := string(bytes)
	if err == nil || !strings.HasSuffix(out, "\n2 passed, 2 failed, 1 skipped\n") {
		t.Errorf("got %v, want a failure with 2 passed, 2 failed, 1 skipped", err)
	}
	for text, want := range map[string]bool{
		"CI_SEED=7 .ci/run early\n": true, "CI_SEED=7 .ci/run beside\n": true, "skipped: needy: this clone lacks": true,
		"late has 7\n": true, "parts has ./a ./b\n": true, "after a failed command": false, "without its tool": false,
	} {
		if strings.Contains(out, text) != want {
			t.Errorf("the output has %q: got %v, want %v", text, !want, want)
		}
	}
	t.Log(out)
}

func TestStepRunsAloneAndItsCostIsRecorded(t *testing.T) {
	small(t)
	out := output(t, ".ci/run", "parts", "./a/")
	if !strings.Contains(out, "parts has ./a\n") || !strings.HasSuffix(out, "\n1 passed, 0 failed, 0 skipped\n") {
		t.Errorf("got\n%s\nwant only parts, with ./a", out)
	}
	output(t, ".ci/run", "late")
	output(t, ".ci/run", "record", "parts")
	if got, want := output(t, "cat", ".ci/costs"), "# costs\nparts ./a 3\nparts ./b 9\n"; got != want {
		t.Errorf("got the costs %q, want %q", got, want)
	}
	for _, words := range [][]string{{"lat"}, {"record"}, {"late", "./a"}, {"plan", "all", "9/8"}, {"plan", "all", "1/2", "late"}} {
		if exec.CommandContext(t.Context(), ".ci/run", words...).Run() == nil {
			t.Errorf("%v: got no error, want one", words)
		}
	}
}

func TestSeedChangesWithTheCodeAndNotWithTheCommit(t *testing.T) {
	small(t)
	t.Setenv("CI_SEED", "")
	seed := func() string { return printed(output(t, ".ci/run", "late"), "late")[0][1] }
	first := seed()
	commit(t)
	second := seed()
	write(t, map[string]string{"a/x": "new"})
	if third := seed(); second != first || third == first {
		t.Errorf("got the seeds %s, %s and %s, want only the last to differ", first, second, third)
	}
}

func TestPackageHasItsOwnSeedInAnyCompany(t *testing.T) {
	const printsSeed = `package p
import ("os"; "testing")
func TestSeed(t *testing.T) { t.Fatal("drawn", os.Getenv("RAPID_SEED")) }`
	withParts(t)
	t.Setenv("CI_SEED", "")
	write(t, map[string]string{"a/a_test.go": printsSeed})
	run := func(words ...string) (drawn, advised string) {
		out, _ := watched(t, "", 0, words...)
		match := regexp.MustCompile(`(?s)drawn (\d+).*CI_SEED=(\d+) .ci/run full ./a\n`).FindStringSubmatch(out)
		if match == nil {
			t.Fatalf("got\n%s\nwant the failure of ./a with its seed", out)
		}
		return match[1], match[2]
	}
	first, advised := run("full", "./b:TestB", "./a")

	write(t, map[string]string{"b/x": "new"})
	unrelated, _ := run("full", "./a")

	write(t, map[string]string{"a/x": "new"})
	edited, _ := run("full", "./a")

	t.Setenv("CI_SEED", advised)
	repeated, _ := run("full", "./a")
	if unrelated != first || edited == first || repeated != first {
		t.Errorf("got the seeds %s, %s, %s and %s, want only the third to differ", first, unrelated, edited, repeated)
	}
}

func TestUntrackedBinaryFileIsFound(t *testing.T) {
	steps := output(t, "cat", "../steps")
	small(t)
	write(t, map[string]string{".ci/table": "binaries core front -\n", ".ci/steps": steps, "a/x": "\x00", "a/__pycache__/x": "\x00"})
	if out, err := watched(t, "", 0, "binaries"); err == nil || !strings.Contains(out, ":\na/x\nFAILED") {
		t.Errorf("got %v and\n%s\nwant a failure for a/x alone", err, out)
	}
}
