//go:build integration

package model

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/model/exact"
	"github.com/holdfast-io/holdfast/internal/testkit/model/history"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

var _ = fulltest.SpaciousWithStores()

var (
	cases    = flag.Int("cases", 0, "the number of generated cases of each family; they are fresh unless -first is set")
	first    = flag.Uint64("first", 0, "the seed of the first generated case")
	without  = flag.String("without", "", "features that generated cases lack, with commas between them")
	with     = flag.Bool("with-open-faults", false, "also run the features and scripts that show open faults")
	save     = flag.String("save", "", "a directory for the shrunken scripts of failures")
	scripts  = flag.String("scripts", "testdata/*.txt", "the pattern of the saved scripts")
	showLog  = flag.Bool("log", false, "print the log of each server")
	showSeed = flag.Bool("seeds", false, "print each seed before its case, to find one that ends the process")
)

const (
	// shrunkenMax bounds the failures of one law that a test shrinks and prints.
	shrunkenMax = 4

	// triesMax is the number of runs after which a smaller case counts as passing. Time is virtual, but the
	// order of goroutines varies.
	triesMax = 2

	// undecidedShare allows one case in so many to have too many orders for the search. Crashes during events cause most.
	undecidedShare = 200

	// shrinkTimeMax is many times the usual time for shrinking a case.
	shrinkTimeMax = 30 * time.Second
)

// Goal: the server computes what the guide promises, for any program. Method: generated cases run on a
// real server, and a model or a set of laws judges each. A failure is shrunk, and the search goes on.
func TestGeneratedCasesKeepThePromisesOfTheGuide(t *testing.T) {
	count, seed := *cases, max(*first, 1)
	if count == 0 {
		count = fulltest.Count(150, 1500)
	} else if *first == 0 {
		seed = uint64(rand.Uint32())
	}
	for _, family := range []string{script.Entities, script.Workflows, script.Streams, script.Retries, script.Attempts, script.SplitEntities, script.SplitWorkflows} {
		t.Run(family, func(t *testing.T) {
			t.Parallel()
			search(t, family, seed, count)
		})
	}
}

// Goal: a fault that the model has found stays fixed. Method: its shrunken case is saved as text,
// because the meaning of a seed changes with the generator.
func TestSavedScriptsKeepThePromisesOfTheGuide(t *testing.T) {
	paths, err := filepath.Glob(*scripts)
	if err != nil || len(paths) == 0 {
		t.Fatalf("no scripts match %s: %v", *scripts, err)
	}
	for _, path := range paths {
		name := strings.TrimSuffix(filepath.Base(path), ".txt")
		t.Run(name, func(t *testing.T) {
			if reason := openFaults.ReasonFor(name); reason != "" && !*with {
				t.Skipf("it shows an open fault: %s", reason)
			}
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			root, err := script.Parse(string(text))
			if err != nil {
				t.Fatal(err)
			}
			if r := check(t, root); r.Failure != nil {
				t.Errorf("%s\n%s", r.report(root), r.observations)
			}
		})
	}
}

// finding is a shrunken failure.
type finding struct {
	law      string
	features []string
}

// covers reports whether a failure may be the same fault.
func (f finding) covers(law string, features []string) bool {
	return f.law == law && !slices.ContainsFunc(f.features, func(needed string) bool { return !slices.Contains(features, needed) })
}

func search(t *testing.T, family string, seed uint64, count int) (calls fates) {
	t.Logf("%d cases from the seed %d", count, seed)
	lacking := strings.Split(*without, ",")
	if !*with {
		lacking = append(lacking, openFaults.Excluded(family, t.Logf)...)
	}

	var findings []finding
	undecided := 0
	failures, shrunken := map[string]int{}, map[string]int{}
	for n := range uint64(count) {
		if *showSeed {
			fmt.Println(family, seed+n)
		}
		root := script.Generate(family, seed+n, lacking)
		r := check(t, root)
		calls.add(r.trace)
		if r.Failure == nil {
			continue
		}
		if r.Law == exact.Undecided {
			t.Logf("the case of seed %d is undecided: %s", seed+n, r.Detail)
			undecided++
			continue
		}
		failures[r.Law]++
		if shrunken[r.Law] == shrunkenMax || slices.ContainsFunc(findings, func(f finding) bool { return f.covers(r.Law, root.Features()) }) {
			continue
		}
		r = shrink(t, root, r)
		shrunken[r.Law]++
		findings = append(findings, finding{r.Law, root.Features()})
		t.Errorf("case %d, -first=%d -cases=1: %s", n+1, seed+n, r.report(root))
		if *save != "" {
			path := filepath.Join(*save, fmt.Sprintf("%s-%d.txt", family, seed+n))
			if err := os.WriteFile(path, []byte(root.String()), 0o600); err != nil {
				t.Error(err)
			}
		}
	}
	if undecided > 1+count/undecidedShare {
		t.Errorf("%d of %d cases are undecided: a fault makes the search fail, or it needs a better order", undecided, count)
	}
	for _, law := range slices.Sorted(maps.Keys(failures)) {
		t.Errorf("%d of %d cases fail at: %s", failures[law], count, law)
	}
	return calls
}

// shrink makes a case as small as it can be while it breaks the same law, and returns its last failure.
func shrink(t *testing.T, root *script.Node, last result) result {
	deadline := time.Now().Add(shrinkTimeMax)
	script.Shrink(root, func() bool {
		for try := 0; try < triesMax && time.Now().Before(deadline); try++ {
			if r := check(t, root); r.Failure != nil && r.Law == last.Law {
				last = r
				return true
			}
		}
		return false
	})
	return last
}

// result is the verdict on a case.
type result struct {
	*script.Failure               // nil: it has passed
	observations    string        // of a failure
	trace           []exact.Entry // of a case about entities
}

func (r result) report(root *script.Node) string {
	var text strings.Builder
	fmt.Fprintf(&text, "%s\n%s\n\n", r.Law, r.Detail)
	for i, line := range slices.Collect(strings.Lines(root.String())) {
		fmt.Fprintf(&text, "%3d  %s", i+1, line)
	}
	return text.String()
}

// check runs a case and judges it.
func check(t *testing.T, root *script.Node) (r result) {
	if root.Op == script.Streams {
		return checkStreams(t, root)
	}
	if root.Op == script.Retries {
		return checkRetries(t, root)
	}
	if root.Op == script.Attempts {
		return checkAttempts(t, root)
	}
	if root.Contains("rush") { // so that the crowd is too large on any machine; no parallel test has such a case
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	}
	if root.Op == script.Entities {
		r.trace = inBubble(t, root, runEntities)
		if r.Failure = exact.Judge(root, r.trace); r.Failure != nil {
			r.observations = linesOf(slices.DeleteFunc(slices.Clone(r.trace), func(e exact.Entry) bool { return e.Kind == exact.Quiet }))
		}
		return r
	}
	h := inBubble(t, root, runWorkflows)
	r.Failure = history.Judge(root, h)
	if r.Failure == nil && root.Has("twice") {
		if id := history.SharedID(h, inBubble(t, root, runWorkflows)); id != "" {
			r.Failure = &script.Failure{Law: "installations have different ids", Detail: "both have drawn " + id}
		}
	}
	if r.Failure != nil {
		r.observations = fmt.Sprintf("%sruns: %v\ndead letters: %v", linesOf(h.Records), h.Statuses, h.Letters)
	}
	return r
}

func inBubble[Observed any](t *testing.T, root *script.Node, run func(*testing.T, *script.Node) Observed) (observed Observed) {
	synctest.Test(t, func(t *testing.T) { observed = run(t, root) })
	return observed
}

func linesOf[T fmt.Stringer](items []T) string {
	var text strings.Builder
	for _, item := range items {
		text.WriteString(item.String() + "\n")
	}
	return text.String()
}
