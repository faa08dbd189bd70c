//go:build integration

package world_test

// Goal: test the simulator itself. Method: worlds that run twice, worlds without an end,
// and worlds with one deliberate violation.

import (
	"bytes"
	"errors"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// traced runs the world of a seed and returns its trace.
func traced(seed uint64, nodes int) string {
	c, clients, operations := onNodes(seed, nodes)
	var trace bytes.Buffer
	c.Trace = &trace
	run(c, clients, fulltest.Count(6, operations))
	return trace.String()
}

func TestTraceDependsOnlyOnTheSeed(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	for seed := uint64(50); seed < 50+uint64(fulltest.Count(1, 4)); seed++ {
		runtime.GOMAXPROCS(1)
		want := traced(seed, int(seed%2*3))
		for _, processors := range []int{1, 4} {
			runtime.GOMAXPROCS(processors)
			if got := traced(seed, int(seed%2*3)); got != want {
				t.Fatalf("seed %d with %d processors: %s", seed, processors, firstDifference(got, want))
			}
		}
		if len(want) < 10_000 {
			t.Errorf("seed %d: got a trace of %d bytes, want at least 10,000", seed, len(want))
		}
	}
}

func firstDifference(got, want string) string {
	g, w := strings.Split(got, "\n"), strings.Split(want, "\n")
	for n := range min(len(g), len(w)) {
		if g[n] != w[n] {
			return "got " + g[n] + ", want " + w[n]
		}
	}
	return "one trace ends before the other"
}

// TestWorldsHaveEveryFault runs worlds until every kind of fault, and every rare event
// of a node, has happened.
func TestWorldsHaveEveryFault(t *testing.T) {
	fulltest.Slow(t, "needs many worlds")
	const most = 40
	var sum tally
	for seed := uint64(1); seed <= most; seed++ {
		result := live(seed)
		for _, f := range badDays(seed, false).Faults { // only its app has workers
			if f.Kind == fault.WorkerCrash || f.Kind == fault.WorkerCut || f.Kind == fault.WorkerDrain {
				sum.faults[f.Kind]++
			}
		}
		if sum.add(&result); len(sum.missing()) == 0 {
			return
		}
	}
	t.Errorf("%d worlds had no %v: %v", most, sum.missing(), &sum)
}

// missing lists the faults and events that have not happened yet. Rewinds lose
// acknowledged requests, and have a test of their own. Overdue is not among fault.All; holdfasttest checks it.
func (s *tally) missing() (list []string) {
	for kind, n := range s.faults {
		if n == 0 && fault.Kind(kind) != fault.Rewind && fault.Kind(kind) != fault.Overdue && (invariant.Enabled || fault.Kind(kind) != fault.Buggify) {
			list = append(list, fault.Kind(kind).String())
		}
	}
	for name, n := range map[string]int{"checkpoint": s.Published, "split record": s.Split, "accepted message": s.Accepted,
		"repeated attempt": s.Attempts, "deletion": s.Deleted, "hand-over": s.Moved, "buried node": s.Buried} {
		if n == 0 {
			list = append(list, name)
		}
	}
	return list
}

func TestDifferentSeedsHaveDifferentTraces(t *testing.T) {
	if traced(50, 0) == traced(54, 0) {
		t.Error("seeds 50 and 54 have the same trace")
	}
}

// TestScheduledFaultsRepeatAWorld runs a world again with the list of its faults.
func TestScheduledFaultsRepeatAWorld(t *testing.T) {
	for seed := uint64(60); seed < 60+uint64(fulltest.Count(1, 6)); seed++ {
		c, clients, operations := mixed(seed)
		first := run(c, clients, operations)
		list, err := fault.Parse(fault.Format(first.Faults))
		if err != nil {
			t.Fatal(err)
		}
		again := run(scheduled(c, fault.Schedule{Faults: list}), clients, operations)
		if !slices.Equal(again.Faults, first.Faults) || again.Records != first.Records || again.Virtual != first.Virtual {
			t.Errorf("seed %d: got %d records in %v, want %d in %v", seed, again.Records, again.Virtual, first.Records, first.Virtual)
		}
	}
}

func TestParseFaultsErrorListsTheKinds(t *testing.T) {
	for _, text := range []string{"crash", "crash:x", "flood:1"} {
		if _, err := fault.Parse(text); err == nil || !strings.Contains(err.Error(), "power-cut") {
			t.Errorf("%q: got %v, want the names of all kinds", text, err)
		}
	}
}

func TestSafetyHoldsUnderEndlessFaults(t *testing.T) {
	for seed := uint64(1); seed <= uint64(fulltest.Count(1, 6)); seed++ {
		c, _, _ := mixed(seed)
		c.Steps = 4000
		for kind := range c.Rates {
			c.Rates[kind] *= 4
		}
		w, _ := newWorld(c, 6, 1_000_000)
		if r := w.Run(); r.Violation != "" || r.Events < c.Steps {
			t.Errorf("seed %d: %d events, %s", seed, r.Events, r.Violation)
		}
	}
}

func TestWorldWithoutFaultsEndsSoon(t *testing.T) {
	c, clients, operations := sorts(2)
	c.Rates = fault.Rates{}
	r := run(c, clients, operations)
	if r.Violation != "" || len(r.Faults) > 0 || r.Starts != 2 || r.Virtual > 10*time.Second {
		t.Errorf("got %+v", r)
	}
}

// TestEventuallyCheckThatNeverHoldsIsAViolation also checks that the violation has the
// name and the error of the check.
func TestEventuallyCheckThatNeverHoldsIsAViolation(t *testing.T) {
	c, _, _ := sorts(1)
	c.Program, c.Bound = app(outside{}).Program(), time.Minute
	w := world.New(c)
	w.Go("client", func(c *world.Client) {
		door := holdfast.NewClient(c.Conn()).With(c.Context())
		_, _ = scribble.Call(door, "k", holdfast.Void{})
	})
	w.Eventually("a check that never holds", func(world.State) error { return errors.New("still wrong") })
	if r := w.Run(); !strings.Contains(r.Violation, "a check that never holds: still wrong") {
		t.Errorf("got %q", r.Violation)
	}
}

func TestClientThatNeverEndsIsAViolation(t *testing.T) {
	c, _, _ := sorts(1)
	c.Program, c.Bound, c.Calm = app(outside{}).Program(), time.Minute, time.Second
	w := world.New(c)
	w.Go("sleeper", func(c *world.Client) {
		for {
			c.Sleep(time.Second)
		}
	})
	if r := w.Run(); !strings.Contains(r.Violation, "sleeper waits") {
		t.Errorf("got %q", r.Violation)
	}
}

// TestDeadlinesUseVirtualTime waits for a minute of virtual time.
func TestDeadlinesUseVirtualTime(t *testing.T) {
	c, _, _ := sorts(1)
	c.Program, c.Rates = app(outside{}).Program(), fault.Rates{}
	w := world.New(c)
	w.Go("client", func(c *world.Client) {
		begun := w.Clock()
		door := holdfast.NewClient(c.Conn()).With(c.Within(time.Minute))
		invocation, err := cellAdd.Submit(door, "k", "t", holdfast.After(time.Hour))
		if err != nil {
			w.Fail("%v", err)
		}
		_, err = invocation.Await(door)
		if waited := w.Clock() - begun; !errors.Is(err, holdfast.ErrDeadline) || waited < time.Minute || waited > time.Minute+time.Second {
			w.Fail("after %v: %v", waited, err)
		}
	})
	if r := w.Run(); r.Violation != "" {
		t.Error(r.Violation)
	}
}
