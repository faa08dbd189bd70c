//go:build integration

package bench

import (
	"flag"
	"fmt"
	"math"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/base/launcher"
)

// Goal: an operation costs no more allocations, records, syncs and bytes of log than costsFile allows,
// and a gain lowers that file. Method: the workloads of the benchmark run on a real data directory, but
// in virtual time and on one processor, so that the speed of the machine decides nothing. The test
// ends before rows are written to the store, so it does not count that work.

const costsFile = "testdata/costs.txt"

var rewriteCosts = flag.Bool("rewrite", false, "write the ceilings in "+costsFile)

const costsHead = `# Ceilings for one operation, which TestCostsStayAtTheirCeilings holds. To set them, also for a new line:
#   go test -tags integration ./bench -run CostsStay -rewrite
# workload callers allocations    records      syncs  log bytes
`

// cost has the figures of one operation, in the order of costNames.
type cost [4]float64

var costNames = [...]string{"allocations", "records", "syncs", "bytes of log"}

const (
	costAllocations = iota
	costRecords
	costSyncs
	costBytes
)

const (
	// headroom is the distance of a new ceiling from its figure. Random ids and the order of goroutines
	// move a figure by up to 1 %.
	headroom = 1.02
	// clearGain is the share of its ceiling below which a figure must lower it.
	clearGain = 0.92
	// costAttempts bounds the measurements of a line. A change of the code shows in each of them.
	costAttempts = 5
)

// costLine is a line of costsFile.
type costLine struct {
	workload *workload
	callers  int
	ceiling  cost
}

// ceilingFor returns the ceiling for a figure. It has room for one more frame or record in a round, or
// for two with several callers, whose first requests race with the first frame.
func (l *costLine) ceilingFor(figure float64) float64 {
	if figure == 0 {
		return 0
	}
	room := float64(min(l.callers, 2)) / float64(l.operations())
	return math.Ceil((figure*headroom+room)*1000) / 1000
}

// complaint returns "" if a figure fits its ceiling.
func (l *costLine) complaint(column int, figure float64) string {
	facts := fmt.Sprintf("%s, %d callers: %.3f %s for each operation", l.workload.name, l.callers, figure, costNames[column])
	switch ceiling := l.ceiling[column]; {
	case figure > ceiling:
		return fmt.Sprintf("%s, want at most %.3f: remove the cost, or accept it with -rewrite", facts, ceiling)
	case l.ceilingFor(l.ceilingFor(figure)) < ceiling*clearGain*headroom:
		return fmt.Sprintf("%s, far below %.3f: keep the gain with go test -tags integration ./bench -run CostsStay -rewrite", facts, ceiling)
	}
	return ""
}

// check measures the line until each of the columns has fitted once.
func (l *costLine) check(columns []int, count func() cost) (complaints []string) {
	columns = slices.Clone(columns)
	for attempt := 0; attempt < costAttempts && len(columns) > 0; attempt++ {
		figures := count()
		columns = slices.DeleteFunc(columns, func(column int) bool { return l.complaint(column, figures[column]) == "" })
		complaints = nil
		for _, column := range columns {
			complaints = append(complaints, l.complaint(column, figures[column]))
		}
	}
	return complaints
}

// instrumented reports whether this build allocates differently from a release.
func instrumented() bool {
	info, _ := debug.ReadBuildInfo()
	return invariant.Enabled || testing.CoverMode() != "" || slices.ContainsFunc(info.Settings, func(s debug.BuildSetting) bool {
		return s.Key == "-race" || s.Key == "-gcflags" && strings.Contains(s.Value, "-N")
	})
}

func TestCostsStayAtTheirCeilings(t *testing.T) {
	if !isAlone(t) {
		return
	}
	columns := []int{costAllocations, costRecords, costSyncs, costBytes}
	if instrumented() {
		if *rewriteCosts {
			t.Fatal("-rewrite needs a build without -race, -cover and the tag invariants")
		}
		t.Log("this build adds allocations: only records, syncs and bytes are checked")
		columns = columns[1:]
	}
	lines := readCosts(t)
	synctest.Test(t, func(t *testing.T) {
		for _, l := range lines {
			if *rewriteCosts {
				for column, figure := range medianCost(l.count(t), l.count(t), l.count(t)) {
					l.ceiling[column] = l.ceilingFor(figure)
				}
				continue
			}
			for _, complaint := range l.check(columns, func() cost { return l.count(t) }) {
				t.Error(complaint)
			}
		}
	})
	if *rewriteCosts && !t.Failed() {
		writeCosts(t, lines)
	}
}

// isAlone reports whether the test has a process of its own, with one processor and no garbage collection,
// which would empty pools. If not, it runs the test in such a process.
func isAlone(t *testing.T) bool {
	t.Helper()
	const variable = "HOLDFAST_TEST_ALONE"
	if os.Getenv(variable) != "" {
		return true
	}
	var printed strings.Builder
	p, err := launcher.Start(launcher.Config{
		Command: launcher.Self("-test.run=^"+t.Name()+"$", fmt.Sprint("-test.v=", testing.Verbose()),
			"-test.timeout="+flag.Lookup("test.timeout").Value.String(), fmt.Sprint("-rewrite=", *rewriteCosts)),
		Environment: []string{variable + "=1", "GOMAXPROCS=1", "GOGC=off", "GOMEMLIMIT=off"},
		Stdout:      &printed, Stderr: &printed,
	})
	if err != nil {
		t.Fatal(err)
	}
	<-p.Exited()
	if t.Log("\n" + printed.String()); p.Err() != nil {
		t.Error(p.Err())
	}
	return false
}

func readCosts(t *testing.T) (lines []*costLine) {
	t.Helper()
	text, err := os.ReadFile(costsFile)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		var name string
		l := new(costLine)
		fields, _ := fmt.Sscan(line, &name, &l.callers, &l.ceiling[0], &l.ceiling[1], &l.ceiling[2], &l.ceiling[3]) // a missing ceiling is 0
		chosen, err := parseWorkloads(name)
		if fields < 2 || l.callers < 1 || err != nil || len(chosen) != 1 || chosen[0].newCaller == nil {
			t.Fatalf("%s has the line %q, want a workload of \"all\", its callers and four ceilings", costsFile, line)
		}
		l.workload = chosen[0]
		lines = append(lines, l)
	}
	if len(lines) == 0 {
		t.Fatalf("%s has no workload", costsFile)
	}
	return lines
}

func writeCosts(t *testing.T, lines []*costLine) {
	t.Helper()
	text := []byte(costsHead)
	for _, l := range lines {
		c := l.ceiling
		text = fmt.Appendf(text, "%-10s %7d %11.3f %10.3f %10.3f %10.3f\n", l.workload.name, l.callers, c[0], c[1], c[2], c[3])
	}
	if err := os.WriteFile(costsFile, text, 0o644); err != nil {
		t.Fatal(err)
	}
}

func TestCeilingsReportLastingChangesOnly(t *testing.T) {
	l := &costLine{workload: &workload{name: "update"}, callers: 1}
	l.ceiling[costAllocations] = l.ceilingFor(100)
	for _, c := range []struct {
		attempts []float64 // the last one repeats
		says     string
	}{
		{[]float64{101}, ""},
		{[]float64{95}, ""},
		{[]float64{110, 80, 100}, ""},
		{[]float64{103}, "103.000 allocations for each operation, want at most 102.016"},
		{[]float64{90}, "keep the gain"},
	} {
		attempt := -1
		got := strings.Join(l.check([]int{costAllocations, costRecords}, func() cost {
			attempt++
			return cost{c.attempts[min(attempt, len(c.attempts)-1)]}
		}), "\n")
		if !strings.Contains(got, c.says) || (got == "") != (c.says == "") {
			t.Errorf("%v: got %q, want %q", c.attempts, got, c.says)
		}
	}
}
