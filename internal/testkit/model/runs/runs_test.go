//go:build integration

package runs

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

var _ = fulltest.SpaciousWithStores()

var (
	cases    = flag.Int("cases", 0, "the number of generated cases of each family; they are fresh unless -first is set")
	first    = flag.Uint64("first", 0, "the seed of the first generated case")
	without  = flag.String("without", "", "features that generated cases lack, with commas between them")
	save     = flag.String("save", "", "a directory for the shrunken scripts of failures")
	scripts  = flag.String("scripts", "testdata/*.txt", "the pattern of the saved scripts")
	with     = flag.Bool("with-open-faults", false, "leave nothing out for open faults")
	showLog  = flag.Bool("log", false, "print the log of each server")
	showSeed = flag.Bool("seeds", false, "print each seed before its case, to find one that ends the process")
)

var families = []string{script.Wrappings, script.Outages, script.Sagas, script.Races, script.Clocks, script.Deployments, script.Contracts,
	script.Carriers, script.Drains, script.Renewals, script.Wires, script.Passes, script.Repairs, script.Reuses, script.Mailboxes,
	script.Statuses, script.Doubts, script.Cancellations, script.Mistakes, script.Renames, script.Revivals, script.Overlaps,
	script.Creations, script.Crowds, script.Questions, script.Removals}

// shrunkenMax bounds the failures of one law that a test shrinks and prints.
const shrunkenMax = 32

// Goal: any program that meets the conditions of a law obeys it. Method: generated cases run on a real
// server. A failure is shrunk unless it resembles an earlier one, and the search goes on.
func TestGeneratedCasesObeyTheLaws(t *testing.T) {
	count := *cases
	seed := max(*first, 1)
	if count == 0 {
		count = fulltest.Count(30, 120)
	} else if *first == 0 {
		seed = uint64(rand.Uint32())
	}
	for _, family := range families {
		t.Run(family, func(t *testing.T) {
			t.Parallel()
			share := 1
			if family == script.Sagas && *cases == 0 { // it has four shapes
				share = 4
			}
			search(t, family, seed, share*count)
		})
	}
}

func search(t *testing.T, family string, seed uint64, count int) {
	t.Logf("%d cases from the seed %d", count, seed)
	lacking := strings.Split(*without, ",")
	if !*with {
		lacking = append(lacking, openFaults.Excluded(family, t.Logf)...)
	}

	failures := map[string]int{}
	findings := map[string][][]string{} // the features of each shrunken case, by law
	for n := range uint64(count) {
		if *showSeed {
			fmt.Println(family, seed+n)
		}
		tried := check(t, script.Generate(family, seed+n, lacking))
		for _, law := range tried.brokenLaws() {
			failures[law]++
			if len(findings[law]) == shrunkenMax || resembles(tried.root, findings[law]) {
				continue
			}
			small := tried.shrink(law)
			findings[law] = append(findings[law], small.root.Features())
			t.Errorf("-first=%d -cases=1: %s", seed+n, small.report())
			saveScript(t, small.root, seed+n)
		}
	}
	for _, law := range slices.Sorted(maps.Keys(failures)) {
		t.Errorf("%d of %d cases break law %s", failures[law], count, law)
	}
}

// resembles reports whether a case has all features of an earlier finding.
func resembles(root *script.Node, findings [][]string) bool {
	features := root.Features()
	return slices.ContainsFunc(findings, func(needed []string) bool {
		return !slices.ContainsFunc(needed, func(feature string) bool { return !slices.Contains(features, feature) })
	})
}

func saveScript(t *testing.T, root *script.Node, seed uint64) {
	if *save == "" {
		return
	}
	path := filepath.Join(*save, fmt.Sprintf("%s-%d.txt", root.Op, seed))
	if err := os.WriteFile(path, []byte(root.String()), 0o600); err != nil {
		t.Error(err)
	}
}

// Goal: a fixed fault stays fixed.
func TestSavedScriptsObeyTheLaws(t *testing.T) {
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
			if tried := check(t, load(t, path)); len(tried.brokenLaws()) > 0 {
				t.Errorf("got the broken laws %q, want none\n%s\n%s", tried.brokenLaws(), tried.report(), tried.observations())
			}
		})
	}
}

func load(t *testing.T, path string) *script.Node {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return parse(t, string(text))
}
