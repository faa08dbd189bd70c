package runtest

// Goal: .ci/run loses no failure and no skip. Method: a copy of it runs a table of small steps.

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const smallTable = `early plain,all first - -
beside plain,all back - -
needy plain tests - history
late plain,all,long tests 1 -
parts plain,long tests each -
`

const smallSteps = `baseline=none
newest=none
step_early() { false; echo 'after a failed command'; }
step_beside() { false | true; }
step_needy() { echo 'without its tool'; }
step_late() { echo "late has $CI_SEED in its $(form short long) form"; }
packages_parts() { echo ./a; echo ./b; }
step_parts() { echo "parts has $*"; }
`

func write(t *testing.T, files map[string]string) {
	t.Helper()
	for name, text := range files {
		check(t, os.MkdirAll(filepath.Dir(name), 0o700))
		check(t, os.WriteFile(name, []byte(text), 0o600))
	}
}

// small changes to a new module that has the script and the small steps.
func small(t *testing.T) {
	root := t.TempDir()
	check(t, os.Mkdir(filepath.Join(root, ".ci"), 0o700))
	output(t, "cp", "-R", "../run", "../drills", "../processes", "../tagged", "../tools", "../report", "../kafka", filepath.Join(root, ".ci"))
	t.Setenv("CI_SEED", "7")
	t.Chdir(root)
	write(t, map[string]string{"go.mod": "module small\n\ngo 1.26\n", ".ci/table": smallTable, ".ci/steps": smallSteps, "a/x": "", "b/x": ""})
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
		"late has 7 in its short form\n": true, "parts has ./a ./b\n": true, "after a failed command": false, "without its tool": false,
	} {
		if strings.Contains(out, text) != want {
			t.Errorf("the output has %q: got %v, want %v", text, !want, want)
		}
	}
	t.Log(out)
}

func TestNamedStepRunsAloneAndAWrongCommandIsRefused(t *testing.T) {
	small(t)
	out := output(t, ".ci/run", "parts", "./a/")
	if !strings.Contains(out, "parts has ./a\n") || !strings.HasSuffix(out, "\n1 passed, 0 failed, 0 skipped\n") {
		t.Errorf("got\n%s\nwant only parts, with ./a", out)
	}

	for _, words := range []string{"lat", "late ./a", "parts ./gone", "all 1/8", "long 9/8", "long 1/2", "long 1/8 late"} {
		if exec.CommandContext(t.Context(), ".ci/run", strings.Fields(words)...).Run() == nil {
			t.Errorf("%s: got no error, want one", words)
		}
	}
}

func TestOnlyTheCommandChoosesTheLongForm(t *testing.T) {
	small(t)
	t.Setenv("HOLDFAST_LONG_TEST", "1")
	for words, want := range map[string]string{"late": "short", "long late": "long", "long": "long", "long 1/8": "long"} {
		if out := output(t, append([]string{".ci/run"}, strings.Fields(words)...)...); !strings.Contains(out, "in its "+want+" form") {
			t.Errorf("%s: got\n%s\nwant the %s form", words, out, want)
		}
	}
}

func TestSeedFollowsTheCommit(t *testing.T) {
	small(t)
	t.Setenv("CI_SEED", "")
	seed := func() string { return printed(output(t, ".ci/run", "late"), "late")[0][1] }

	first := seed()
	write(t, map[string]string{"a/x": "new"})
	edited := seed()
	commit(t)

	if next := seed(); edited != first || next == first {
		t.Errorf("got the seeds %s, %s and %s, want only the last to differ", first, edited, next)
	}
}

func TestAllFailsWithoutAToolEvenIfThatIsOptional(t *testing.T) {
	small(t)
	write(t, map[string]string{".ci/table": "needy all tests - history\nlate plain,all tests - history?\n"})

	out, err := watched(t, "", 0, "all")

	if err == nil || !strings.HasSuffix(out, "\n0 passed, 2 failed, 0 skipped\n") || !strings.Contains(out, "late lacks a tool") {
		t.Errorf("got %v and\n%s\nwant two failures", err, out)
	}
	if out := output(t, ".ci/run"); !strings.Contains(out, "late has 7") {
		t.Errorf("got\n%s\nwant a plain run that does without the optional tool", out)
	}
}

// meetingSteps end only if left and right run at the same time, after the step before them and before the one after.
const meetingSteps = `meet() { test -e before; touch "$1"; until [[ -e $2 ]]; do sleep 0.1; done; sleep 1; touch "$1.ended"; }
step_before() { sleep 1; touch before; }
step_left() { meet left right; }
step_right() { meet right left; }
step_after() { test -e left.ended -a -e right.ended; }
hung_seconds=60
`

func TestLanesRunSideBySideBetweenFirstAndAlone(t *testing.T) {
	small(t)
	write(t, map[string]string{
		".ci/table": "after all alone - -\nleft all tests - -\nright all back - -\nbefore all first - -\n",
		".ci/steps": smallSteps + meetingSteps,
	})

	if out := output(t, ".ci/run", "all"); !strings.HasSuffix(out, "\n4 passed, 0 failed, 0 skipped\n") {
		t.Errorf("got\n%s\nwant four passes", out)
	}
}

func TestUntrackedBinaryFileIsFound(t *testing.T) {
	steps := output(t, "cat", "../steps")
	small(t)
	write(t, map[string]string{".ci/table": "binaries plain first - -\n", ".ci/steps": steps, "a/x": "\x00", "a/__pycache__/x": "\x00"})
	if out, err := watched(t, "", 0, "binaries"); err == nil || !strings.Contains(out, ":\na/x\nFAILED") {
		t.Errorf("got %v and\n%s\nwant a failure for a/x alone", err, out)
	}
}
