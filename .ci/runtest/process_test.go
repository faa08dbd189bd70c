package runtest

// Goal: a run ends a step that hangs, and leaves no process behind.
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
	bash -c 'set -m; (trap "" TERM; echo hanging >&4; exec sleep 600) & wait'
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

func TestInterruptedRunFailsAndLeavesNoProcess(t *testing.T) {
	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGKILL} {
		t.Run(signal.String(), func(t *testing.T) {
			small(t)
			write(t, map[string]string{
				".ci/table": "drill all drills - -\nbeside all back - -\nlate all alone - -\n",
				".ci/steps": smallSteps + hangingStep,
			})

			out, err := watched(t, "hanging", signal, "all")

			if err == nil || strings.Contains(out, "late has") {
				t.Errorf("got %v and\n%s\nwant a failure before the last step", err, out)
			}
		})
	}
}

// limitedSteps have one that hangs and then exits with 0, and one that ends in time.
const limitedSteps = `hung_seconds=3
step_polite() { trap 'exit 0' TERM; sleep 600 & wait; }
step_quick() { echo 'in time'; }
`

func TestStepThatHangsFailsAndItsNeighboursPass(t *testing.T) {
	small(t)
	write(t, map[string]string{
		".ci/table": "drill plain drills - -\npolite plain tests - -\nquick plain drills - -\n",
		".ci/steps": smallSteps + hangingStep + limitedSteps,
	})

	out, err := watched(t, "", 0)

	if err == nil || strings.Count(out, "was stopped at its limit") != 2 || !strings.HasSuffix(out, "\n1 passed, 2 failed, 0 skipped\n") {
		t.Errorf("got %v and\n%s\nwant two steps that fail at their limits", err, out)
	}
}
