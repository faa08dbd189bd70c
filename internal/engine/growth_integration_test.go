//go:build integration

package engine

import (
	"bufio"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// workGrowthMax is the highest allowed ratio of statements between 10 n and n. Sorted
// tables add a logarithm to the factor of ten; a loop within a loop gives a hundred.
const workGrowthMax = 16

func TestWorkGrowsWithTheNumberOfThings(t *testing.T) {
	fulltest.Slow(t, "compiles the engine once more to count statements")
	const n = 60
	directory := t.TempDir()
	program := filepath.Join(directory, "engine.test")
	build := exec.Command("go", "test", "-c", "-covermode=count", "-coverpkg=./...,../base/fifo,../base/chain,../msg,../msg/placement", "-o", program, ".")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for name := range workloads {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			few, many := countWork(t, program, name, n), countWork(t, program, name, 10*n)
			ratio := float64(total(many)) / float64(total(few))
			t.Logf("%d statements for %d, %d for %d: %.1f times", total(few), n, total(many), 10*n, ratio)
			if ratio > workGrowthMax {
				t.Errorf("10 times the things cost %.1f times the work, want at most %d times; most of it:\n%s", ratio, workGrowthMax, worst(few, many))
			}
		})
	}
}

// block matches a line of a coverage profile: place, statements, executions.
var block = regexp.MustCompile(`^(.*/internal/.*) (\d+) (\d+)$`)

// byTests matches places that the tests execute themselves: they verify partitions, and their
// workflows read the whole journal at each turn.
var byTests = regexp.MustCompile(`/(verify|decoder|decode|workflow_decode)\.go:`)

// countWork returns the number of statements that a workload executes, by place.
func countWork(t *testing.T, program, name string, n int) map[string]int {
	t.Helper()
	profile := filepath.Join(t.TempDir(), "profile")
	run := exec.Command(program, "-test.run=^TestWorkload$/^"+strings.ReplaceAll(name, " ", "_")+"$", "-test.coverprofile="+profile)
	run.Env = append(os.Environ(), fmt.Sprintf("%s=%d", workVariable, n))
	if out, err := run.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	file, err := os.Open(profile)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	counts := map[string]int{}
	for lines := bufio.NewScanner(file); lines.Scan(); {
		m := block.FindStringSubmatch(lines.Text())
		if m == nil || byTests.MatchString(m[1]) {
			continue
		}
		statements, _ := strconv.Atoi(m[2])
		executions, _ := strconv.Atoi(m[3])
		counts[m[1]] += statements * executions
	}
	return counts
}

func total(counts map[string]int) (sum int) {
	for _, count := range counts {
		sum += count
	}
	return sum
}

// worst lists the places whose work grows most.
func worst(few, many map[string]int) string {
	places := slices.SortedFunc(maps.Keys(many), func(a, b string) int { return (many[b] - 10*few[b]) - (many[a] - 10*few[a]) })
	var text strings.Builder
	for _, place := range places[:min(8, len(places))] {
		fmt.Fprintf(&text, "%s: %d, then %d\n", place, few[place], many[place])
	}
	return text.String()
}
