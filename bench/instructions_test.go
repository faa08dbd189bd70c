//go:build integration

package bench

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: an operation costs no more instructions than instructionsFile allows, and counts are read
// correctly. Method: the command itself runs under valgrind.

const instructionsFile = "testdata/instructions.txt"

var withValgrind = flag.Bool("valgrind", false, "count instructions, which takes minutes")

// instructionsHeadroom is the distance of a new ceiling from its count. On a busy machine, timers fire
// more often for each operation, and batches have other sizes.
const instructionsHeadroom = 1.08

func TestInstructionsStayBelowTheirCeilings(t *testing.T) {
	switch {
	case !*withValgrind:
		t.Skip("it takes minutes: run .ci/run instructions")
	case runtime.GOARCH != "amd64" || instrumented():
		t.Skip("the ceilings are for amd64, without -race, -cover and the tag invariants")
	}
	text, err := os.ReadFile(instructionsFile)
	if err != nil {
		t.Fatal(err)
	}
	lines := slices.Collect(strings.Lines(string(text)))
	var workloads []int // indexes of lines
	for i, line := range lines {
		if !strings.HasPrefix(line, "#") {
			workloads = append(workloads, i)
		}
	}
	if !*rewriteCosts {
		workloads = fulltest.Sample(t, 2, workloads)
	}

	for _, i := range workloads {
		lines[i] = holdInstructions(t, lines[i])
	}
	if *rewriteCosts {
		if err := os.WriteFile(instructionsFile, []byte(strings.Join(lines, "")), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// holdInstructions counts the workload of a line until it fits its ceiling, and returns the line for that count.
func holdInstructions(t *testing.T, line string) string {
	t.Helper()
	var name string
	var operations int
	var ceiling int64
	if _, err := fmt.Sscan(line, &name, &operations, &ceiling); err != nil {
		t.Fatalf("%s has the line %q, want a workload, its operations and a ceiling", instructionsFile, line)
	}
	for range costAttempts {
		printed, _, err := runBench(t, t.Context(), "--instructions", "--json", "--workload", name, "--operations", strconv.Itoa(operations))
		if err != nil {
			t.Fatal(err)
		}
		var r instructionsResult
		if err := json.Unmarshal([]byte(printed), &r); err != nil {
			t.Fatal(err)
		}
		t.Logf("%s: %d instructions, with a ceiling of %d", name, r.Instructions, ceiling)
		if *rewriteCosts || ceiling*2/3 < r.Instructions && r.Instructions <= ceiling {
			return fmt.Sprintf("%-10s %10d %12.0f\n", name, operations, float64(r.Instructions)*instructionsHeadroom)
		}
	}
	t.Errorf("%s is above its ceiling, or far below: find the cause with holdfast bench --instructions, or accept it with -rewrite", name)
	return line
}

func TestCountsAreTheDifferenceByFunctionAndPackage(t *testing.T) {
	const file = `cmd: holdfast bench
events: Ir
fl=a.go
fn=github.com/holdfast-io/holdfast/internal/base/fifo.(*Queue[go.shape.struct { a/b.c []int }]).Pop
7 %d
8 10
fn=runtime.main
1 5000
fl=b.s
fn=aeshashbody
0 %d
fn=type:.eq.github.com/holdfast-io/holdfast/internal/msg.Ref
0 %d
summary: 0
`
	parse := func(numbers ...any) counts {
		c, err := parseCounts(fmt.Sprintf(file, numbers...))
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	c := parse(500, 300, 200)
	c.subtract(parse(100, 0, 0))
	if got := c.total(); got != 900 {
		t.Errorf("the total is %d, want 900", got)
	}
	if got, want := c.byPackage().shares(10), []share{{"runtime", 50}, {"holdfast/internal/base/fifo", 40}}; !slices.Equal(got, want) {
		t.Errorf("the packages are %v, want %v", got, want)
	}
	if got, want := c.shares(10), (share{"holdfast/internal/base/fifo.(*Queue).Pop", 40}); len(got) != 3 || got[0] != want {
		t.Errorf("the functions are %v, want three, first %v", got, want)
	}
	for _, damaged := range []string{"", "fn=a\n1 2\n", "fn=a\n1 2 3\nsummary: 2\n"} {
		if _, err := parseCounts(damaged); err == nil {
			t.Errorf("%q is accepted", damaged)
		}
	}
}

func TestInstructionsSayWhatTheyCannotCount(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	for arguments, says := range map[string]string{
		"--instructions":                  "needs the program valgrind",
		"--instructions --workload large": "large has no count",
		"--instructions --replicas 3":     "counts one server",
		"--instructions --operations -1":  "--operations is -1",
		"--instructions --duration 1s":    "use --operations",
		"--operations 5":                  "needs --instructions",
	} {
		if _, _, err := runBench(t, t.Context(), strings.Fields(arguments)...); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: got %v, want %q", arguments, err, says)
		}
	}
}
