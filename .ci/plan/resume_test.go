package main

// Goal: a run repeats exactly the jobs that have not passed on its files, and leaves no process behind.
// Method: the real script runs cheap steps, and is interrupted where one of them hangs.

import (
	"bufio"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
)

// hangingStep has a child that ignores SIGTERM, in a process group of its own. It writes straight to
// the pipe of the test, because the script holds back the output of a running job.
const hangingStep = `step_drill() {
	[[ ${HANG:-} != drill ]] || bash -c 'set -m; (trap "" TERM; echo hanging >&4; exec sleep 600) & wait'
}
`

// watched runs the script, sends it a signal at a line that begins with a text, and returns its output.
// Each descendant inherits the pipe, so the output ends only when none is left.
func watched(t *testing.T, at string, signal syscall.Signal, words ...string) (string, error) {
	t.Helper()
	reader, writer, err := os.Pipe()
	check(t, err)
	defer reader.Close()
	command := exec.CommandContext(t.Context(), ".ci/run", words...)
	command.Stdout, command.Stderr = writer, writer
	command.ExtraFiles = []*os.File{nil, writer} // the script uses descriptor 3 itself
	check(t, command.Start())
	writer.Close()
	ended := make(chan error, 1)
	go func() { ended <- command.Wait() }()
	check(t, reader.SetReadDeadline(time.Now().Add(5*time.Minute)))
	var out strings.Builder
	lines := bufio.NewScanner(reader)
	for lines.Scan() {
		out.WriteString(lines.Text() + "\n")
		if at != "" && strings.HasPrefix(lines.Text(), at) {
			check(t, command.Process.Signal(signal))
		}
	}
	if lines.Err() != nil {
		t.Fatalf("a process is left: %v\n%s", lines.Err(), &out)
	}
	return out.String(), <-ended
}

func wantPending(t *testing.T, after, want string) {
	t.Helper()
	got := strings.Join(strings.Fields(strings.ReplaceAll(output(t, ".ci/run", "plan", "all"), "run ", "")), " ")
	if got != want {
		t.Fatalf("after %s: got the pending jobs %q, want %q", after, got, want)
	}
}

func TestAllResumesAfterEachInterruption(t *testing.T) {
	steps := output(t, "cat", "../steps")
	small(t)
	write(t, map[string]string{
		".ci/table":   "once core front -\ndrill all front,alone,early -\nfull all front -\n",
		".ci/costs":   "drill - 1\n",
		".ci/steps":   steps + hangingStep + "step_once() { mkdir ran; }\n",
		"a/a_test.go": notingTest + "func TestA(t *testing.T) { note(t) }\n",
		"b/b_test.go": `package b
import ("os"; "testing"; "time")
func TestB(*testing.T) { if os.Getenv("HANG") == "b" { time.Sleep(10 * time.Minute) } }`,
	})
	for _, c := range []struct {
		hang, at string
		signal   syscall.Signal
		pending  string
	}{{"drill", "hanging", syscall.SIGTERM, "drill full ./a ./b"}, {"b", "pass small/a", syscall.SIGKILL, "full ./b"}} {
		t.Setenv("HANG", c.hang)
		out, err := watched(t, c.at, c.signal, "all")
		if err == nil {
			t.Fatalf("got no error, want one of an interrupted run:\n%s", out)
		}
		wantPending(t, out, c.pending)
	}
	t.Setenv("HANG", "")
	// The step once and TestA would fail in a second turn.
	wantPending(t, output(t, ".ci/run", "all"), "")
}

func TestChangeRepeatsOnlyTheJobsThatReadIt(t *testing.T) {
	small(t)
	write(t, map[string]string{
		".ci/table": "late core front -\nparts all front -\n", ".ci/readers": "late .md\n",
		"a/a.go": "package a\n", "b/b_test.go": "package b\nconst guide = \"../docs/guide.md\"\n",
	})
	output(t, ".ci/run", "all", "1/2")
	output(t, ".ci/run", "all", "2/2")
	output(t, ".ci/run", "record", "parts")
	output(t, "git", "add", ".")
	wantPending(t, "recording costs", "")
	for name, want := range map[string]string{
		"README.md": "late", "docs/guide.md": "late parts ./b", "a/ä b.txt": "late parts ./a", "a/testdata/x.md": "late parts ./a",
		"Makefile":                "late parts ./a ./b",
		"a/testdata/fuzz/FuzzA/1": "", "a/testdata/rapid/TestA/1.fail": "",
	} {
		write(t, map[string]string{name: "new"})
		wantPending(t, name, want)
		check(t, os.Remove(name))
	}
	t.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -run=Other")
	wantPending(t, "a change of GOFLAGS", "late parts ./a ./b")
}

func TestSkippedJobsStayPendingAndFailAll(t *testing.T) {
	small(t)
	write(t, map[string]string{
		".ci/table": "needy core front history\nparts all front history?\nidle core front -\nlate core front -\n",
		".ci/steps": smallSteps + "step_idle() { counts_itself; count 0 0 1; }\n",
	})
	out, err := watched(t, "", 0, "all")
	if err == nil {
		t.Errorf("got no error, want one:\n%s", out)
	}
	wantPending(t, out, "needy parts ./a ./b idle")
}

func TestPlainRunIgnoresTheLedger(t *testing.T) {
	small(t)
	write(t, map[string]string{".ci/table": "late core front -\nearly all front -\nbeside named back -\n"})
	if out, err := watched(t, "", 0, "late", "early"); err == nil {
		t.Fatalf("got\n%s\nwant the failure of early", out)
	}

	if out := output(t, ".ci/run"); !strings.Contains(out, "late has 7") || strings.Contains(out, "early") {
		t.Errorf("got\n%s\nwant only late, although it has passed before", out)
	}
}

// limitedSteps have a job that hangs and then exits with 0, one that is only slow, and a package that hangs.
const limitedSteps = `spare_seconds=1
step_polite() { trap 'exit 0' TERM; sleep 600 & wait; }
step_slow() { sleep 3; }
test_job() { [[ $2 == ./b ]] || sleep 600; echo 'pass small/b 1s'; }
step_parts() { test_each "$*"; }
`

func TestJobThatHangsFailsAndItsNeighboursPass(t *testing.T) {
	for part, words := range map[string][]string{"core": nil, "all": {"all"}} {
		t.Run(part, func(t *testing.T) {
			small(t)
			t.Setenv("HANG", "drill")
			table := "drill PART front -\npolite PART back -\nslow PART front -\nparts PART front -\n"
			write(t, map[string]string{
				".ci/table": strings.ReplaceAll(table, "PART", part),
				".ci/costs": "drill - 1\npolite - 0\nslow - ~100\nparts ./b 100\n",
				".ci/steps": smallSteps + hangingStep + limitedSteps,
			})

			out, err := watched(t, "", 0, words...)

			if err == nil || strings.Count(out, "was stopped at its limit") != 3 || !strings.HasSuffix(out, " 3 failed, 0 skipped\n") {
				t.Errorf("got %v and\n%s\nwant three jobs that fail at their limits", err, out)
			}
			wantPending(t, out, "drill polite parts ./a")
		})
	}
}
