package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The tests run the go command with the tool, as users do: on a module that
// they write, and on the examples of this repository.

// repository is its root, seen from here.
var repository = filepath.Join("..", "..")

// stub declares the names of package holdfast that the analyzer needs.
var stub = filepath.Join(repository, "internal", "cli", "vet", "testdata", "src", "github.com", "holdfast-io", "holdfast", "holdfast.go")

// TestMain runs the tests. The test binary is also the tool: go vet asks it for
// its version and flags, and then runs it with the configuration of a package.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-test.") {
		main()
		return
	}
	os.Exit(m.Run())
}

// tool returns the file of the command.
func tool(t *testing.T) string {
	t.Helper()
	file, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// goVet runs go vet in a directory and returns its output and exit code.
func goVet(t *testing.T, dir string, patterns ...string) (output string, code int) {
	t.Helper()
	command := exec.Command("go", append([]string{"vet", "-vettool=" + tool(t)}, patterns...)...)
	command.Dir = dir
	command.Env = append(os.Environ(), "GOWORK=off")
	out, err := command.CombinedOutput()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return string(out), command.ProcessState.ExitCode()
}

// findings returns the lines of an output without the names of packages.
func findings(output string) []string {
	lines := strings.Split(strings.TrimSpace(output), "\n")
	return slices.DeleteFunc(lines, func(line string) bool { return strings.HasPrefix(line, "# ") })
}

// module writes a module that requires the stub.
func module(t *testing.T, files map[string]string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	text, err := os.ReadFile(stub)
	if err != nil {
		t.Fatal(err)
	}
	const path = "github.com/holdfast-io/holdfast"
	write(t, filepath.Join(dir, "stub", "holdfast.go"), string(text))
	write(t, filepath.Join(dir, "stub", "go.mod"), "module "+path+"\n\ngo 1.26.0\n")
	write(t, filepath.Join(dir, "go.mod"), fmt.Sprintf(
		"module shop\n\ngo 1.26.0\n\nrequire %[1]s v0.0.0\n\nreplace %[1]s => ./stub\n", path))
	for name, text := range files {
		// With -trimpath, the same text would get the findings of an earlier run, with its paths.
		write(t, filepath.Join(dir, filepath.FromSlash(name)), text+"\n// "+dir+"\n")
	}
	return dir
}

func write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

const mistakes = `package main

import (
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast"

	"shop/calendar"
)

var ship = holdfast.NewWorkflow[time.Time, string]("ship")

func shipping(ctx *holdfast.WorkflowContext, due time.Time) (string, error) {
	if calendar.Late(due) {
		time.Sleep(time.Second)
	}
	return fmt.Sprintf("shipped %v", due.Add(time.Hour)), nil
}

func main() { ship.Handle(shipping) }
`

const calendar = `package calendar

import "time"

func Late(due time.Time) bool { return time.Now().After(due) }
`

func TestFindingsHaveFileLineAndReplacementAndFailTheRun(t *testing.T) {
	dir := module(t, map[string]string{"main.go": mistakes, "calendar/calendar.go": calendar})
	output, code := goVet(t, dir, "./...")
	got := findings(output)
	want := []string{
		"main.go:15:14: Late leads to time.Now (calendar.go:5), which returns a different time in each execution: use ctx.Now()",
		"main.go:16:8: time.Sleep waits in real time, again in each execution: use ctx.Sleep or ctx.Until",
	}
	if !slices.Equal(got, want) || code != 1 {
		t.Errorf("got exit code %d and %q, want 1 and %q", code, got, want)
	}
}
