//go:build integration && invariants

package world_test

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// Goal: the checkers find bugs. Method: planted bugs, one at a time. The checks of the
// world have to find each of them, and so do the clients alone, which see only replies
// and the final state.

// seedsMax bounds the worlds in which a bug has to be found.
const seedsMax = 400

// mutants lists the planted bugs that worlds with one node can find.
var mutants = []struct {
	mutant invariant.Mutant
	unseen string       // why clients alone cannot find it; empty: they can
	luck   []fault.Kind // faults that it needs: they happen ten times as often
	deed   deed         // the operation that it needs; nil: any
}{
	{invariant.SkipDeduplication, "", nil, nil},
	{invariant.HighWaterMark, "", nil, nil},
	{invariant.DropOutbox, "", nil, nil},
	{invariant.DoubleFire, "", nil, nil},
	{invariant.EarlyFire, "a client's clock and the node's differ", nil, nil},
	{invariant.ForgetAnswers, "", nil, nil},
	{invariant.DeliverBeforeAppend, "one turn of a loop does both, and a crash comes between turns", nil, nil},
	{invariant.ReleaseEarly, "", nil, nil},
	{invariant.PerformEarly, "a crash has to come within the time of one frame", nil, nil},
	{invariant.WriteBatchEarly, "", nil, nil},
	{invariant.ApplyPastHole, "", nil, nil},
	{invariant.UnsortedLocks, "", nil, (*ledger).room},
	{invariant.EventWithoutAbort, "", nil, (*ledger).room},
	{invariant.IgnoreDeadlocks, "", nil, (*ledger).tangle},
	{invariant.ReverseDeferred, "", nil, nil},
	{invariant.TrustCache, "", []fault.Kind{fault.TornDisk, fault.PowerCut}, nil},
	{invariant.SplitGroups, "", nil, nil},
	{invariant.CompareBytes, "", []fault.Kind{fault.Upgrade}, (*ledger).parcel},
	{invariant.MissEarlyEnd, "", []fault.Kind{fault.Upgrade}, (*ledger).parcel},
	{invariant.SkipChecksum, "the bit flips in a copy of the disk, which no client uses", nil, nil},
}

// hunt is a search for a planted bug, by all checkers or by the clients alone.
type hunt struct {
	mutant invariant.Mutant
	blind  bool
}

// knownSeeds has the seeds that find a bug whose worlds take seconds each. The short form begins there and goes
// on, so a change of the worlds only makes it slower. The long form begins at 1, and prints the new seeds.
var knownSeeds = map[hunt]uint64{{invariant.TrustCache, false}: 18, {invariant.TrustCache, true}: 14}

// TestEveryMutantIsKilled prints which checker finds which bug, and with which seed.
func TestEveryMutantIsKilled(t *testing.T) {
	defer invariant.Plant(invariant.None)
	var table strings.Builder
	fmt.Fprintf(&table, "%-45s %-24s %s\n", "mutant", "all checkers", "clients alone")
	for _, m := range mutants {
		by, seeds := kill(m.mutant, m.deed, false, seedsMax, m.luck)
		all := fmt.Sprintf("%v, seed %d", by, seeds)
		alone := "not seen: " + m.unseen
		if seeds == 0 {
			t.Errorf("%v: not found in %d worlds", m.mutant, seedsMax)
		}
		if m.unseen == "" {
			by, seeds = kill(m.mutant, m.deed, true, seedsMax, m.luck)
			alone = fmt.Sprintf("%v, seed %d", by, seeds)
			if seeds == 0 {
				t.Errorf("%v: clients alone did not find it in %d worlds", m.mutant, seedsMax)
			}
		}
		fmt.Fprintf(&table, "%-45v %-24s %s\n", m.mutant, all, alone)
	}
	fmt.Print(table.String())
}

// clusterMutants lists the planted bugs of clusters, each with the worlds that find it.
var clusterMutants = []struct {
	mutant invariant.Mutant
	ordeal ordeal
	by     world.Checker
	alone  bool // also check that clients alone find it
}{
	{invariant.DepartEarly, kills, world.ByRelease, true},
	{invariant.AckEarly, kills, world.ByRelease, true},
	{invariant.SkipWant, hops, world.ByClient, false},
	{invariant.SplitTie, ties, world.ByRelease, true},
	{invariant.OutliveTie, ties, world.ByRelease, true},
	{invariant.OutgrowTie, ties, world.ByRelease, false},
	{invariant.SkipResend, kills, world.ByLiveness, false},
	{invariant.KeepRoute, resets, world.ByLiveness, false},
	{invariant.ForgetDropped, drops, world.ByLiveness, false},
	{invariant.IgnoreLease, depositions, world.ByFreshness, true},
	{invariant.TrustLateBeat, depositions, world.ByFreshness, false},
	{invariant.KeepEpochs, rewinds, world.ByLiveness, false},
	{invariant.PublishDeposed, checkpoints, world.ByOwnership, false},
	{invariant.ForgetCrashes, poisons, world.ByLiveness, false},
	{invariant.CountOutage, outages, world.ByMembership, false},
	{invariant.SkipTrim, checkpoints, world.ByBounds, false},
	{invariant.SkipIdentity, handOvers, world.ByFinally, false},
	{invariant.SkipYield, handOvers, world.ByOwnership, false},
	{invariant.ShareEpoch, handOvers, world.ByOwnership, false},
}

// TestEveryMutantOfAClusterIsKilled prints after how many seeds the checker of each bug finds it.
func TestEveryMutantOfAClusterIsKilled(t *testing.T) {
	defer invariant.Plant(invariant.None)
	for _, m := range clusterMutants {
		invariant.Plant(m.mutant)
		find := func(blind bool) {
			for seed := uint64(1); seed <= seedsMax; seed++ {
				if r := m.ordeal(seed, blind); r.Violation != "" && (blind || r.Checker == m.by) {
					t.Logf("%-42v blind=%-5v %v, %d seeds", m.mutant, blind, r.Checker, seed)
					return
				}
			}
			t.Errorf("%v, blind %v: not found in %d worlds", m.mutant, blind, seedsMax)
		}
		if find(false); m.alone {
			find(true)
		}
	}
}

// TestWorldsWithoutAMutantPass shows that the violations come from the mutants.
func TestWorldsWithoutAMutantPass(t *testing.T) {
	for _, blind := range []bool{false, true} {
		if by, seeds := kill(invariant.None, nil, blind, fulltest.Count[uint64](3, 40), nil); seeds > 0 {
			t.Errorf("blind %v: %v finds a violation in seed %d", blind, by, seeds)
		}
	}
}

// kill plants a bug, and runs worlds until one fails.
func kill(mutant invariant.Mutant, do deed, blind bool, most uint64, luck []fault.Kind) (by world.Checker, seeds int) {
	if do == nil {
		do = (*ledger).act
	}
	first := fulltest.Count(max(knownSeeds[hunt{mutant, blind}], 1), 1)
	for seed := first; seed < first+most; seed++ {
		try := func(m invariant.Mutant) world.Result {
			invariant.Plant(m)
			c, clients, operations := sorts(seed)
			c.Blind = blind
			if mutant != invariant.None {
				c.Bound = 3 * time.Minute // work that waits for ever takes steps until the world ends
			}
			for _, kind := range luck {
				c.Rates[kind] *= 10
			}
			return runOf(do, c, clients, operations)
		}

		// So short a bound could also end a healthy world, which would be no finding.
		r := try(mutant)
		if r.Violation != "" && (r.Checker != world.ByLiveness || mutant == invariant.None || try(invariant.None).Violation == "") {
			return r.Checker, int(seed)
		}
	}
	return 0, 0
}

// TestExplorationFindsPlantedBugs explores a small system with planted bugs.
func TestExplorationFindsPlantedBugs(t *testing.T) {
	defer invariant.Plant(invariant.None)
	for _, m := range []invariant.Mutant{invariant.ForgetAnswers, invariant.ReleaseEarly, invariant.DropOutbox} {
		invariant.Plant(m)
		c := smallConfig()
		c.Blind = true
		seen := world.Explore(world.Bounds{Deviations: 1, Crashes: 1}, c, smallWorld)
		if seen.Violation == "" {
			t.Errorf("%v: not found in %d schedules", m, seen.Schedules)
		}
		t.Logf("%v: found in schedule %d", m, seen.Schedules)
	}
}

// TestFailurePrintsACommandThatRepeatsIt shrinks a world with a planted bug, and runs the
// printed schedule.
func TestFailurePrintsACommandThatRepeatsIt(t *testing.T) {
	defer invariant.Plant(invariant.None)
	invariant.Plant(invariant.ReleaseEarly)
	const seed = 17 // its world shows the bug at once; a late consequence needs most faults before it
	result := run(sorts(seed))
	text := explain(seed, result)
	command := regexp.MustCompile(`repeat with: go test -tags integration ./internal/testkit/world -run 'TestSeeds\$' -seed=17 -only=(\S+) -operations=(\d+) -events`).FindStringSubmatch(text)
	if command == nil || !strings.Contains(text, "shrunk from") || !strings.Contains(text, "VIOLATION") {
		t.Fatalf("got %s", text)
	}
	list, err := fault.Parse(strings.TrimPrefix(command[1], "-"))
	if err != nil {
		t.Fatal(err)
	}
	operations, _ := strconv.Atoi(command[2])
	c, clients, each := sorts(seed)
	if again := run(scheduled(c, fault.Schedule{Faults: list, Operations: operations}), clients, each); again.Violation == "" {
		t.Errorf("the shrunk schedule, %s with %d operations, does not fail", command[1], operations)
	}
	if len(list) > 2 || len(list) >= len(result.Faults) {
		t.Errorf("%d of %d faults are left, want one or two", len(list), len(result.Faults))
	}
}
