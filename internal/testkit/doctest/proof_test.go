//go:build integration

package doctest

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	testPattern   = regexp.MustCompile(`\[(Test\w+)\]\(([^)]+)\)`)
	mutantPattern = regexp.MustCompile("`([A-Z][a-z]+[A-Z]\\w+)`")
	claimPattern  = regexp.MustCompile(`(?m)^\| ([IR])\d+ .*`)
)

// TestEachInvariantAndRiskNamesItsTests keeps the tables of failure-transparency.md true: each
// row names tests that exist, and each of the eight risks a planted bug.
func TestEachInvariantAndRiskNamesItsTests(t *testing.T) {
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join(moduleRoot(t), "docs", name))
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	text, mutants, risks := read("failure-transparency.md"), read("../internal/base/invariant/mutant.go"), 0
	for _, test := range testPattern.FindAllStringSubmatch(text, -1) {
		if !strings.Contains(read(test[2]), "func "+test[1]+"(") {
			t.Errorf("%s has no %s", test[2], test[1])
		}
	}
	for _, row := range claimPattern.FindAllStringSubmatch(text, -1) {
		planted := mutantPattern.FindAllStringSubmatch(row[0], -1)
		if row[1] == "R" {
			risks++
		}
		if !testPattern.MatchString(row[0]) || row[1] == "R" && len(planted) == 0 {
			t.Errorf("no test or no planted bug in %s", row[0])
		}
		for _, name := range planted {
			if !strings.Contains(mutants, "\t"+name[1]+" ") {
				t.Errorf("there is no planted bug %s", name[1])
			}
		}
	}
	if risks != 8 {
		t.Errorf("got %d risks, want 8", risks)
	}
}
