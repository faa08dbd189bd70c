package paxos

// All nodes propose during a short storm, and again after it.

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/sim"
)

var (
	_            = fulltest.Spacious()
	errTwoValues = errors.New("two values are decided")
)

func check(h replica.History[int]) error {
	decision := 0
	for i, values := range h.Delivered {
		if h.Quiet && h.Up[i] && len(values) == 0 || len(values) > 1+len(h.Restarts[i]) {
			return fmt.Errorf("n%d decides %d times", i+1, len(values))
		}
		for _, value := range values {
			if decision != 0 && value != decision {
				return errTwoValues
			}
			if decision = value; value == 0 {
				return errors.New("the decision was not proposed")
			}
		}
	}
	return nil
}

func scenario(plant func(*Paxos[int])) sim.Scenario[int, int] {
	const storm = 20 * time.Millisecond
	return sim.Scenario[int, int]{
		Config: sim.Config{Storm: storm, Faults: replica.Faults{Crashes: 2, Loss: 0.2, Repetition: 0.1, Reordering: 0.1}},
		Check:  check,
		System: replica.NewSystem(func(c *replica.Context, deliver func(int)) *Paxos[int] {
			p := New(c, deliver)
			plant(p)
			return p
		}, (*Paxos[int]).Propose),
		Prepare: func(w *sim.World[int, int]) {
			w.Ask(1, 1)
			w.Ask(2, 2)
			for i := range w.History().Up {
				w.After(2*storm, func() { w.Ask(replica.ID(i+1), 10+i) })
			}
		},
	}
}

// The test runs 100,000 seeds when -run names it.
func TestSeedsDecideOneProposedValue(t *testing.T) {
	seeds := fulltest.Count(1000, 20_000)
	if fulltest.Named("Seeds") {
		seeds = 100_000
	}
	if err := scenario(func(*Paxos[int]) {}).Search(seeds); err != nil {
		t.Fatal(err)
	}
	t.Logf("%d seeds, no violation", seeds)
}

func TestFiveNodesDecideAfterTwoStopsAndAPowerLoss(t *testing.T) {
	s := scenario(func(*Paxos[int]) {})
	s.Nodes, s.Faults.Stops, s.Faults.PowerLosses = 5, 2, 1
	if err := s.Search(fulltest.Count(200, 2000)); err != nil {
		t.Fatal(err)
	}
}

func TestPromiseSentEarlyIsFound(t *testing.T) {
	err := scenario(func(p *Paxos[int]) { p.promise = p.link.SendNow }).Search(100_000)
	if !errors.Is(err, errTwoValues) {
		t.Fatalf("got %v, want %v", err, errTwoValues)
	}
	t.Log("the mutant is found:", err)
}
