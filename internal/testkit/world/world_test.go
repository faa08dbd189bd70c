//go:build integration

package world_test

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

var (
	seedsFlag      = flag.Int("seeds", 0, "how many worlds to run; 0 is the usual number")
	firstFlag      = flag.Uint64("first", 1, "the first of them")
	seedFlag       = flag.Uint64("seed", 0, "run the world of this seed only")
	onlyFlag       = flag.String("only", "", "faults for the world of the seed, in place of random ones, as in crash:17,sync:3; - is none")
	operationsFlag = flag.Int("operations", 0, "operations of clients in the world of the seed; 0 is all")
	nodesFlag      = flag.Int("nodes", -1, "nodes of the cluster; 0 is a node alone on its disk; -1 lets the seed decide")
	viewsFlag      = flag.Bool("views", false, "all worlds have views")
	briefFlag      = flag.Bool("brief", false, "worlds are those of TestBriefWorldsWithRows")
	eventsFlag     = flag.Bool("events", false, "print the events in the world of the seed")
)

var _ = fulltest.Spacious()

// sorts returns the configuration of a seed. Sizes and rates differ by seed.
func sorts(seed uint64) (c world.Config, clients, operations int) {
	c = world.Config{
		Seed: seed, Partitions: 1 + int(seed%5), Loops: 1 + int(seed%3), Executors: 1 + int(seed%4), Memory: seed%4 == 3,
		Rates: fault.All(), Patience: time.Minute, Calm: 10 * time.Minute,
	}
	c.Rates[fault.Vanish], c.Rates[fault.CallPanic], c.Rates[fault.Hang] = 0.02, 0.01, 0.002
	c.Rates[fault.Flip] = 0.2
	c.Limits.AcceptAfter = time.Duration(50+seed%3*400) * time.Millisecond
	return c, 3 + int(seed%4), 25
}

// onNodes returns the configuration of a seed for a cluster; for 0 nodes, that of sorts.
func onNodes(seed uint64, nodes int) (c world.Config, clients, operations int) {
	c, clients, operations = sorts(seed)
	if nodes == 0 {
		return c, clients, operations
	}
	c.Nodes, c.Groups, c.Calm = nodes, 2+int(seed/7%5), 3*time.Minute
	c.Partitions = c.Groups + int(seed/11%4)
	c.Rates[fault.Bare], c.Rates[fault.Drift] = 0.2, 0.002
	for _, kind := range []fault.Kind{fault.Crash, fault.PowerCut, fault.Relapse} {
		c.Rates[kind] /= float64(1 + seed/3%8) // some nodes must live long enough to get a log group back
	}
	return c, clients, operations
}

// mixed returns the configuration of a seed in TestSeeds. Every third one has a cluster, of 1 to
// 5 nodes. Half of them have slow steps, graceful stops and splits of the network.
func mixed(seed uint64) (c world.Config, clients, operations int) {
	c, clients, operations = sized(seed)
	if (seed/2+seed/8)%2 == 1 {
		c.Rates[fault.SlowStep] = 0.5
		c.Rates[fault.GracefulStop] = 0.0005
		c.Rates[fault.Split] = 0.0005
	}
	if *briefFlag {
		return shortened(c)
	}
	return c, clients, operations
}

// sized is mixed at its full length.
func sized(seed uint64) (c world.Config, clients, operations int) {
	switch {
	case *nodesFlag >= 0:
		return onNodes(seed, *nodesFlag)
	case (seed+seed/3)%3 == 0: // independent of the number of loops
		return onNodes(seed, 1+int(seed/3%5))
	}
	return sorts(seed)
}

// run runs a world with random operations.
func run(c world.Config, clients, operations int) world.Result {
	return runOf((*ledger).act, c, clients, operations)
}

// lived has the results of worlds that several tests use, by seed.
var lived = map[uint64]world.Result{}

// live returns the result of the world of a seed, which it runs once.
func live(seed uint64) world.Result {
	result, known := lived[seed]
	if !known {
		result = runSeed(mixed(seed))
		lived[seed] = result
	}
	return result
}

// runOf runs a world whose clients repeat one operation.
func runOf(do deed, c world.Config, clients, operations int) world.Result {
	w, l := newWorldOf(do, c, clients, operations)
	return l.run(w)
}

// run runs the ledger's world, and checks its history.
func (l *ledger) run(w *world.World) world.Result {
	result := w.Run()
	if result.Violation == "" {
		if err := l.history.check(); err != nil {
			result.Violation = err.Error()
		}
	}
	return result
}

// scheduled returns the configuration with the faults and operations of a schedule.
func scheduled(c world.Config, s fault.Schedule) world.Config {
	c.Scheduled, c.Only, c.Operations = true, s.Faults, s.Operations
	return c
}

// explain shrinks a failing world, and returns its violation, the end of its trace and
// the command that repeats it.
func explain(seed uint64, result world.Result) string {
	c, clients, operations := mixed(seed)
	whole := fault.Schedule{Faults: result.Faults, Operations: result.Operations}
	small := fault.Shrink(whole, func(s fault.Schedule) bool {
		again := runSeed(scheduled(c, s), clients, operations)
		return again.Resembles(&result)
	})
	var trace bytes.Buffer
	c = scheduled(c, small)
	c.Trace = &trace
	violation := runSeed(c, clients, operations).Violation
	only := cmp.Or(fault.Format(small.Faults), "-")
	return fmt.Sprintf("%s\nshrunk from %d to %d faults and from %d to %d operations: %s\n%s\nrepeat with: go test -tags integration ./internal/testkit/world -run 'TestSeeds$' -seed=%d -only=%s -operations=%d -events -nodes=%d -brief=%v -views=%v",
		result.Violation, len(whole.Faults), len(small.Faults), whole.Operations, small.Operations, violation, tail(trace.String(), 40), seed, only, small.Operations, c.Nodes, *briefFlag, *viewsFlag)
}

// tail returns the last lines of a text.
func tail(text string, lines int) string {
	all := strings.Split(strings.TrimRight(text, "\n"), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

// TestSeeds runs random worlds. It shrinks a failure and prints the command that repeats
// it.
func TestSeeds(t *testing.T) {
	if *seedFlag > 0 {
		testSeed(t, *seedFlag)
		return
	}
	begun, count := time.Now(), cmp.Or(*seedsFlag, fulltest.Count(4, 30))
	var sum tally
	for seed := *firstFlag; seed < *firstFlag+uint64(count); seed++ {
		result := live(seed)
		if result.Violation != "" {
			t.Fatalf("seed %d: %s", seed, explain(seed, result))
		}
		sum.add(&result)
	}
	took := time.Since(begun)
	fmt.Printf("seeds: %d passed, faults=%d, virtual=%v\n", count, sum.faultCount(), sum.Virtual.Round(time.Second))
	t.Logf("%v: %.0f events/s, %.0f times real time; %s", took.Round(time.Millisecond), float64(sum.Events)/took.Seconds(), sum.Virtual.Seconds()/took.Seconds(), &sum)
}

// In this world, a node acquires a log group just after an upgrade to a program without views has ended it.
func TestViewsAreJudgedByTheProgramThatHasLoadedThem(t *testing.T) { testSeed(t, 84355997) }

// testSeed runs the world of a seed, with the schedule of the flags.
func testSeed(t *testing.T, seed uint64) {
	c, clients, operations := mixed(seed)
	if *onlyFlag != "" {
		list, err := fault.Parse(strings.TrimPrefix(*onlyFlag, "-"))
		if err != nil {
			t.Fatal(err)
		}
		c.Scheduled, c.Only = true, list
	}
	c.Operations = *operationsFlag
	if *eventsFlag {
		c.Trace = os.Stdout
	}
	result := runSeed(c, clients, operations)
	if result.Violation != "" && *onlyFlag == "" {
		t.Fatalf("seed %d: %s", seed, explain(seed, result))
	}
	if result.Violation != "" {
		t.Fatalf("seed %d: %s", seed, result.Violation)
	}
}

// tally sums results.
type tally struct {
	world.Result
	faults [fault.Count]int
}

func (s *tally) add(r *world.Result) {
	for _, f := range r.Faults {
		s.faults[f.Kind]++
	}
	s.Events += r.Events
	s.Virtual += r.Virtual
	s.Starts += r.Starts
	s.Records += r.Records
	s.Requests += r.Requests
	s.Answers += r.Answers
	s.Published += r.Published
	s.Loads += r.Loads
	s.Blocked += r.Blocked
	s.Evicted += r.Evicted
	s.Rebuilt += r.Rebuilt
	s.Crashes += r.Crashes
	s.Split += r.Split
	s.Accepted += r.Accepted
	s.Attempts += r.Attempts
	s.Deleted += r.Deleted
	s.Moved += r.Moved
	s.Buried += r.Buried
	s.Awaited += r.Awaited
	s.Killed += r.Killed
}

func (s *tally) faultCount() (count int) {
	for _, n := range s.faults {
		count += n
	}
	return count
}

func (s *tally) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d events, %d requests, %d answers, %d starts, %d publications, %d loads, %d blocking reads, %d evictions, %d partitions compared, %d records (%d split, %d acceptances, %d attempts, %d deletions), %d hand-overs, %d buried nodes; faults:",
		s.Events, s.Requests, s.Answers, s.Starts, s.Published, s.Loads, s.Blocked, s.Evicted, s.Rebuilt, s.Records, s.Split, s.Accepted, s.Attempts, s.Deleted, s.Moved, s.Buried)
	for kind, n := range s.faults {
		fmt.Fprintf(&b, " %v %d", fault.Kind(kind), n)
	}
	return b.String()
}
