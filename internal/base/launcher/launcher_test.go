//go:build unix

package launcher

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: a child process gets its environment, its output is complete, and it does
// not outlive its parent. Method: shell commands; for the last claim, the test binary
// is a parent that the test kills.

// lifetime is the number of seconds after which a child ends by itself. It must exceed the wait of
// livetest.Eventually, or a child that nothing has killed would pass.
const lifetime = "300"

func TestMain(m *testing.M) {
	if file := os.Getenv("LAUNCHER_TEST_PARENT"); file != "" {
		p, err := Start(Config{Command: []string{"sleep", lifetime}, Stdout: os.Stdout, Stderr: os.Stderr})
		if err != nil {
			os.Exit(1)
		}
		_ = os.WriteFile(file+".new", []byte(strconv.Itoa(p.Pid())), 0o600)
		_ = os.Rename(file+".new", file)
		<-p.Exited()
		os.Exit(1)
	}
	if file := os.Getenv("LAUNCHER_TEST_GRANDPARENT"); file != "" {
		p, err := Start(Config{Command: []string{"sh", "-c", "read line; " + withChild, file}, Stdin: os.Stdin, WholeGroup: true})
		if err != nil {
			os.Exit(1)
		}
		_, _ = os.Stdout.WriteString("started")
		<-p.Exited()
		os.Exit(1)
	}
	goleak.VerifyTestMain(m)
}

func TestLinesAreComplete(t *testing.T) {
	var got []string
	p, err := Start(Config{Command: []string{"sh", "-c", `echo one; echo "$MINE"; echo; printf last`}, Environment: []string{"MINE=two"},
		Stdout: EachLine(func(line []byte) { got = append(got, string(line)) })})
	if err != nil {
		t.Fatal(err)
	}
	<-p.Exited()
	if want := []string{"one", "two", "", "last"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLongLineIsBroken(t *testing.T) {
	lines, bytes := 0, 0
	out := EachLine(func(line []byte) { lines, bytes = lines+1, bytes+len(line) })
	for range 100 {
		_, _ = out.Write(make([]byte, 2000))
	}
	out.end()
	if lines != 4 || bytes != 200_000 {
		t.Errorf("got %d lines with %d bytes, want 4 with 200000", lines, bytes)
	}
}

func TestCodeIsThatOfTheProcess(t *testing.T) {
	for script, want := range map[string]int{"exit 0": 0, "exit 7": 7, "kill -9 $$": 137, "kill -TERM $$": 143} {
		p, err := Start(Config{Command: []string{"sh", "-c", script}})
		if err != nil {
			t.Fatal(err)
		}
		<-p.Exited()
		if p.Code() != want || (p.Err() == nil) != (want == 0) {
			t.Errorf("%s: got code %d and error %v, want code %d", script, p.Code(), p.Err(), want)
		}
	}
	if _, err := Start(Config{Command: []string{"/does/not/exist"}}); err == nil {
		t.Error("a command that does not exist was started")
	}
}

func TestStopSendsSIGTERMAndThenKills(t *testing.T) {
	var out livetest.Buffer
	p, err := Start(Config{Command: []string{"sh", "-c", "trap 'echo asked; exit 3' TERM; echo ready; while :; do sleep 0.01; done"}, Stdout: &out, Stderr: &out})
	if err != nil {
		t.Fatal(err)
	}
	livetest.Eventually(t, "the process is ready", func() bool { return strings.Contains(out.String(), "ready") })
	if !p.Stop(10*time.Second) || p.Code() != 3 || !strings.Contains(out.String(), "asked") {
		t.Errorf("code %d, output %q", p.Code(), out.String())
	}
	p, err = Start(Config{Command: []string{"sh", "-c", "trap '' TERM; echo ready again; while :; do sleep 0.01; done"}, Stdout: &out, Stderr: &out})
	if err != nil {
		t.Fatal(err)
	}
	livetest.Eventually(t, "the process is ready again", func() bool { return strings.Contains(out.String(), "ready again") })
	if p.Stop(50*time.Millisecond) || p.Code() != 137 {
		t.Errorf("got code %d, want 137 for a killed process", p.Code())
	}
}

func TestProcessDiesWithAKilledParent(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux kills a process with its parent")
	}
	file := filepath.Join(t.TempDir(), "pid")
	parent, err := Start(Config{Command: Self(), Environment: []string{"LAUNCHER_TEST_PARENT=" + file}})
	if err != nil {
		t.Fatal(err)
	}
	var pid int
	livetest.Eventually(t, "the file has a process id", func() bool {
		b, _ := os.ReadFile(file)
		pid, _ = strconv.Atoi(string(b))
		return pid > 0
	})
	parent.Kill()
	livetest.Eventually(t, "the process is gone", func() bool { return gone(pid) })
}

// withChild starts a child that ignores SIGTERM, and writes its id to the file $0.
const withChild = `trap '' TERM; sleep ` + lifetime + ` & trap - TERM; echo $! >"$0"; wait`

func childIn(t *testing.T, file string) (pid int) {
	livetest.Eventually(t, "the file has a process id", func() bool {
		b, _ := os.ReadFile(file)
		pid, _ = strconv.Atoi(strings.TrimSpace(string(b)))
		return pid > 0
	})
	return pid
}

func TestStopEndsTheWholeGroup(t *testing.T) {
	file := filepath.Join(t.TempDir(), "pid")
	p, err := Start(Config{Command: []string{"sh", "-c", withChild, file}, WholeGroup: true})
	if err != nil {
		t.Fatal(err)
	}
	pid := childIn(t, file)
	p.Stop(50 * time.Millisecond)
	livetest.Eventually(t, "the process is gone", func() bool { return gone(pid) })
}

func TestWholeGroupDiesWithAKilledParent(t *testing.T) {
	file, out := filepath.Join(t.TempDir(), "pid"), new(livetest.Buffer)
	input, line, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer input.Close()
	parent, err := Start(Config{Command: Self(), Environment: []string{"LAUNCHER_TEST_GRANDPARENT=" + file}, Stdin: input, Stdout: out})
	if err != nil {
		t.Fatal(err)
	}
	livetest.Eventually(t, "the process has started", func() bool { return out.String() == "started" })
	_ = line.Close() // the shell continues
	pid := childIn(t, file)
	parent.Kill()
	livetest.Eventually(t, "the process is gone", func() bool { return gone(pid) })
}

// gone reports whether a process has ended, even if its parent did not wait for it.
func gone(pid int) bool {
	if syscall.Kill(pid, 0) != nil {
		return true
	}
	stat, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	return err != nil || strings.Contains(string(stat), ") Z ")
}
