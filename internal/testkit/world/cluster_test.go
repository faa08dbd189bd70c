//go:build integration

package world_test

import (
	"cmp"
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// Goal: a cluster withstands each of its risks (docs/failure-transparency.md). Method: worlds
// with a few kinds of faults at high rates. TestEveryMutantOfAClusterIsKilled shows that the same
// worlds fail if the rule against the risk is broken.

// ordeal runs the world of a seed.
type ordeal func(seed uint64, blind bool) world.Result

// ordealOf returns worlds of 2 to 5 nodes with one operation, and only some faults.
func ordealOf(do deed, operations int, rates fault.Rates) ordeal {
	return func(seed uint64, blind bool) world.Result {
		c, clients, _ := onNodes(seed, 2+int(seed%4))
		c.Rates, c.Blind, c.Calm, c.Bound = rates, blind, time.Minute, 3*time.Minute
		return runOf(do, c, clients, operations)
	}
}

// pass runs some worlds, and returns the sum of their results.
func (o ordeal) pass(t *testing.T) tally {
	t.Helper()
	return o.passAtLeast(t, 1)
}

// passAtLeast is pass for a fault that some worlds lack.
func (o ordeal) passAtLeast(t *testing.T, worlds int) (sum tally) {
	t.Helper()
	for n := range cmp.Or(*seedsFlag, fulltest.Count(worlds, 20)) {
		seed := *firstFlag + uint64(n)
		r := o(seed, false)
		if r.Violation != "" {
			t.Fatalf("seed %d: %s", seed, r.Violation)
		}
		sum.add(&r)
	}
	t.Log(&sum)
	return sum
}

// slowly returns an operation after a pause, so that a world lasts for many beats.
func slowly(do deed) deed {
	return func(l *ledger, w *world.World, c *world.Client, door *holdfast.ClientContext) {
		c.Sleep(time.Duration(c.Random.Int64N(int64(time.Second))))
		do(l, w, c, door)
	}
}

// glance lets a new client read or write a register. So requests go on while others wait at a
// node that is cut off.
func (l *ledger) glance(w *world.World, _ *world.Client, _ *holdfast.ClientContext) {
	l.tokens++
	w.Go(fmt.Sprint("visitor ", l.tokens), func(c *world.Client) {
		l.history.act(w, c, holdfast.NewClient(c.Conn()).With(c.Within(5*time.Second)))
	})
}

// unpromised does an operation whose effect may be lost although it was acknowledged. It must
// still be there wholly and once, or not at all.
func (l *ledger) unpromised(w *world.World, c *world.Client, door *holdfast.ClientContext) {
	l.lost = holdfast.ErrNotFound
	_, err := pay.Call(door, key(c), transfer{To: key(c), Amount: c.Random.IntN(40)})
	expect(w, err, errRefused)
	l.room(w, c, door)
	l.errand(w, c, door)
	for _, t := range l.entries {
		t.acked = false
	}
	for _, o := range l.occasions {
		o.acked = false
	}
}

var (
	kills     = ordealOf((*ledger).errand, 15, fault.Rates{fault.Crash: 0.003, fault.PowerCut: 0.001, fault.Sync: 0.01})
	resets    = ordealOf(slowly((*ledger).errand), 10, fault.Rates{fault.LinkReset: 0.02, fault.LinkCut: 0.005, fault.LinkDelay: 0.01})
	drops     = ordealOf(slowly((*ledger).errand), 10, fault.Rates{fault.LinkFull: 0.1})
	failovers = ordealOf((*ledger).act, 10, fault.Rates{
		fault.Failover: 0.01, fault.LostCommit: 0.05, fault.LateCommit: 0.01, fault.Sync: 0.01, fault.Crash: 0.001})
	depositions = ordealOf(slowly((*ledger).glance), 40, fault.Rates{
		fault.Pause: 0.0005, fault.Isolation: 0.01, fault.LateBeat: 0.03, fault.Drift: 0.01})
	checkpoints = ordealOf(slowly((*ledger).errand), 10, fault.Rates{fault.Pause: 0.002, fault.Isolation: 0.02, fault.Checkpoint: 0.1, fault.Move: 0.01})
	outages     = ordealOf(slowly((*ledger).errand), 10, fault.Rates{fault.Outage: 0.05, fault.Drift: 0.01})
	handOvers   = ordealOf((*ledger).act, 20, fault.Rates{
		fault.Move: 0.01, fault.Leave: 0.0003, fault.Bare: 0.8, fault.LinkDelay: 0.005, fault.LateCommit: 0.005, fault.Checkpoint: 0.02})
	rewinds = ordealOf((*ledger).unpromised, 5, fault.Rates{fault.Rewind: 0.01, fault.Move: 0.01, fault.Crash: 0.0003, fault.Checkpoint: 0.01})
	// ties has several log groups on each node, which fail, move and are fenced while they send to each other.
	ties ordeal = func(seed uint64, blind bool) world.Result {
		c, clients, _ := onNodes(seed, 1+int(seed%2))
		c.Groups, c.Partitions, c.Blind, c.Calm, c.Bound = 6, 6+int(seed%7), blind, time.Minute, 3*time.Minute
		c.Rates = fault.Rates{
			fault.Sync: 0.05, fault.LostCommit: 0.05, fault.LateCommit: 0.02, fault.Isolation: 0.005, fault.Move: 0.005, fault.Crash: 0.001, fault.Checkpoint: 0.02}
		return runOf((*ledger).errand, c, clients, 15)
	}
	poisons ordeal = func(seed uint64, _ bool) world.Result { return poisoned(seed, 1+int(seed%5)) }
)

// wantSome fails unless something that a test is about has happened.
func wantSome(t *testing.T, what string, count int) {
	t.Helper()
	if count == 0 {
		t.Errorf("the worlds had no %s", what)
	}
}

func TestMessagesBetweenGroupsOutliveKills(t *testing.T) {
	wantSome(t, "dead nodes", kills.pass(t).Buried)
}

func TestNoRecordIsDurableWithoutItsCauseInAnotherLogGroup(t *testing.T) {
	tied := 0
	sum := ordeal(func(seed uint64, blind bool) world.Result {
		r := ties(seed, blind)
		tied += r.Tied
		return r
	}).passAtLeast(t, 3)
	wantSome(t, "messages between tied log groups", tied)
	wantSome(t, "failed commits", sum.faults[fault.Sync])
}

func TestMessagesOutliveBrokenAndFullLinks(t *testing.T) {
	wantSome(t, "resets", resets.pass(t).faults[fault.LinkReset])
	wantSome(t, "full links", drops.pass(t).faults[fault.LinkFull])
}

func TestLateAndUnansweredAppendsLoseNothing(t *testing.T) {
	wantSome(t, "failovers", failovers.passAtLeast(t, 3).faults[fault.Failover])
}

func TestFailoverThatLosesCommitsLeavesAConsistentState(t *testing.T) {
	wantSome(t, "rewinds", rewinds.passAtLeast(t, 3).faults[fault.Rewind])
}

func TestDeposedOwnerAnswersNoStaleRead(t *testing.T) {
	wantSome(t, "deposed owners", depositions.pass(t).Buried)
}

func TestOnlyTheOwnerPublishesAndTheLogIsTrimmed(t *testing.T) {
	wantSome(t, "deposed owners", checkpoints.pass(t).Buried)
}

func TestInputThatKillsNodeAfterNodeIsGivenUp(t *testing.T) {
	wantSome(t, "dead nodes", poisons.pass(t).Buried)
}

func TestOutagesBuryNoNode(t *testing.T) {
	wantSome(t, "outages", outages.pass(t).faults[fault.Outage])
}

func TestHandOversUnderLoadHaveOneEffectPerRequest(t *testing.T) {
	wantSome(t, "hand-overs", handOvers.pass(t).Moved)
}

// quietCluster returns a world without faults and schedules. Its client begins when all log
// groups have their owners.
func quietCluster(c world.Config, client func(*world.World, *world.Client)) *world.World {
	a := app(outside{})
	c.Program, c.NewProgram = a.Program(), func(int) program.Program { return a.Program() }
	w := world.New(c)
	w.Go("first client", func(c *world.Client) {
		for !w.Settled() {
			c.Sleep(time.Second)
		}
		client(w, c)
	})
	return w
}

// hops is a world in which a call passes through log groups, with a time limit for each hop
// that is below the 5 ms for which a committer waits for more records.
func hops(seed uint64, _ bool) world.Result {
	return quietCluster(world.Config{Seed: seed, Nodes: 3, Partitions: 16}, func(w *world.World, c *world.Client) {
		e, begun := errand{Token: "t"}, w.Clock()
		for n := range 20 {
			e.To = append(e.To, fmt.Sprint("k", n))
		}
		_, err := pass.Call(holdfast.NewClient(c.Conn()).With(c.Context()), "k", e)
		if each := (w.Clock() - begun) / time.Duration(len(e.To)); err != nil || each > 2*time.Millisecond {
			w.Fail("a hop took %v, want about one commit of 1 ms; error: %v", each, err)
		}
	}).Run()
}

func TestHopBetweenGroupsTakesOneCommit(t *testing.T) { ordeal(hops).pass(t) }

func TestChainThroughTheLogGroupsOfOneNodeTakesAtMostTwoCommits(t *testing.T) {
	ordeal(func(seed uint64, _ bool) world.Result {
		return quietCluster(world.Config{Seed: seed, Nodes: 1, Groups: 16, Partitions: 16}, func(w *world.World, c *world.Client) {
			e, door := errand{Token: "t"}, holdfast.NewClient(c.Conn()).With(c.Context())
			for n := range 10 {
				e.To = append(e.To, fmt.Sprint("k", n))
			}
			c.Sleep(time.Second)
			w.TakeTraffic()
			_, err := pass.Call(door, "k", e)
			if commits := w.TakeTraffic().Commits; err != nil || commits > 2 { // with loads, it may outlast the wait for more records
				w.Fail("got %d commits, want one or two; error: %v", commits, err)
			}
		}).Run()
	}).pass(t)
}
