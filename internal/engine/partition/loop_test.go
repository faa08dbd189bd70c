package partition

// Goal: loops and committer keep their invariants for every order of inputs and every
// crash. Method: simulated worlds by seed; rules_test.go tests single rules, as a world
// would not show why a rule is broken.

import (
	"cmp"
	gocontext "context"
	"flag"
	"fmt"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func context() gocontext.Context { return gocontext.Background() }

var (
	worldSeed  = flag.Uint64("seed", 0, "run the world of this seed only")
	worldCount = flag.Int("worlds", 0, "how many worlds to run; 0 is the default")
)

// shape returns numbers of partitions, loops and crashes that differ by seed.
func shape(seed uint64) (partitions, loops, crashes int) {
	return 1 + int(seed%7), 1 + int(seed%3)%(1+int(seed%7)), int(seed % 5)
}

func TestWorldsKeepTheRules(t *testing.T) {
	first, last := uint64(1), uint64(cmp.Or(*worldCount, fulltest.Count(15, 60)))
	if *worldSeed > 0 {
		first, last = *worldSeed, *worldSeed
	}
	var sum world
	for seed := first; seed <= last; seed++ {
		partitions, loops, crashes := shape(seed)
		w := newWorld(seed, partitions, loops)
		if violation := w.run(4000, crashes); violation != "" {
			t.Fatalf("%s\nreproduce: go test ./internal/engine/partition -run TestWorldsKeepTheRules -seed=%d", violation, seed)
		}
		sum.crashes += w.crashes
		sum.loads += w.loads
		sum.publications += w.publications
		sum.trims += w.trims
		sum.routed += w.routed
		sum.answers += w.answers
		sum.begun += w.begun
		sum.interrupted += w.interrupted
	}
	t.Logf("crashes %d, loads %d, publications %d, trims %d, commands between loops %d, answers %d, activities begun %d, interrupted %d",
		sum.crashes, sum.loads, sum.publications, sum.trims, sum.routed, sum.answers, sum.begun, sum.interrupted)
	if *worldSeed == 0 && min(sum.crashes, sum.loads, sum.publications, sum.trims, sum.routed, sum.answers, sum.begun, sum.interrupted) < fulltest.Count(5, 50) {
		t.Error("one of these numbers is too small for a test")
	}
}

func TestWorldsFindPlantedBugs(t *testing.T) {
	for bug := plantNothing + 1; bug < plantCount; bug++ {
		found := ""
		for seed := uint64(1); seed <= 40 && found == ""; seed++ {
			w := newWorld(seed, 5, 3)
			w.planted = bug
			found = w.run(2000, 5)
		}
		if found == "" {
			t.Errorf("bug %d was not found", bug)
		}
		t.Logf("bug %d: %.100s", bug, found)
	}
}

func TestSeedDeterminesTheHistory(t *testing.T) {
	for seed := uint64(1); seed <= 5; seed++ {
		var traces []string
		for range 2 {
			w := newWorld(seed, 5, 3)
			if violation := w.run(3000, 2); violation != "" {
				t.Fatal(violation)
			}
			traces = append(traces, fmt.Sprintf("%x", w.trace.Sum(nil)))
		}
		if traces[0] != traces[1] {
			t.Errorf("two runs of seed %d have different histories", seed)
		}
	}
}
