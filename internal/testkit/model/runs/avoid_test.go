//go:build integration

package runs

import (
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file keeps generated cases away from the open faults.

// combination has features that a fault needs together.
type combination []string

// firstIn returns the first combination of which a case has all features, or nil.
func firstIn(root *script.Node, combinations []combination) combination {
	features := root.Features()
	for _, c := range combinations {
		if !slices.ContainsFunc(c, func(needed string) bool { return !slices.Contains(features, needed) }) {
			return c
		}
	}
	return nil
}

func avoidedIn(t *testing.T, family string) (avoided []combination) {
	for _, fault := range openFaults {
		if !*with && slices.ContainsFunc(laws, func(l law) bool { return l.name == fault.law && l.family == family }) {
			t.Logf("without %v, because of an open fault: %s", fault.features, fault.reason)
			avoided = append(avoided, fault.features...)
		}
	}
	return avoided
}

// generate returns a case that has none of the combinations. It gives up only one feature of each, so that
// every feature still occurs in some cases.
func generate(family string, seed uint64, avoided []combination) *script.Node {
	random := rand.New(rand.NewPCG(seed, 1))
	excluded := strings.Split(*without, ",")
	for range len(avoided) + 1 {
		root := script.Generate(family, seed, excluded)
		found := firstIn(root, avoided)
		if found == nil {
			return root
		}
		excluded = append(excluded, found[random.IntN(len(found))])
	}
	panic("the generator ignores one of the exclusions " + strings.Join(excluded, ","))
}

func TestEachOpenFaultHasAScriptWithItsFeatures(t *testing.T) {
	for _, fault := range openFaults {
		if root := load(t, filepath.Join("testdata", fault.script+".txt")); firstIn(root, fault.features) == nil {
			t.Errorf("%s: got the features %v, want one of %v", fault.script, root.Features(), fault.features)
		}
	}
}
