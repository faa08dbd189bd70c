package explore

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/sim"
)

// randomProtocol returns nodes whose reactions are a function of the seed, their state and the
// input. Each reacts three times at most, and ignores some inputs in some states.
func randomProtocol(seed uint64) *Model[int, int] {
	m := toys(func(t *toy, in int) {
		r := rand.New(rand.NewPCG(seed, uint64(t.value<<16+in<<8+int(t.Self()))))
		if t.value >= 9 || in != asked && r.IntN(2) == 0 {
			return
		}
		t.value = t.value*3 + 1 + t.Choose(1+r.IntN(4)/3)
		t.deliver(in)
		for range 1 + r.IntN(2) {
			t.link.Send(3-t.Self(), r.IntN(3))
		}
		if r.IntN(4) == 0 {
			t.timer.Set(2 * time.Millisecond)
		}
	})
	m.Limits.Fires = 10
	m.Faults = []replica.Faults{{}, {Stops: 1}, {Crashes: 1}, {PowerLosses: 1}, {Loss: 0.3}, {Repetition: 0.5}}[seed%6]
	return m
}

// endings is a set of quiet histories.
type endings map[string]bool

func (e endings) add(h replica.History[int]) error {
	if h.Quiet {
		e[fmt.Sprint(h)] = true
	}
	return nil
}

// The explorer must find the same endings as a search that drops no message, and among them all
// that the simulator finds.
func TestNoEndingOfARandomProtocolIsMissed(t *testing.T) {
	total := 0
	for seed := range uint64(fulltest.Count(12, 48)) {
		m, explored, plain, simulated := randomProtocol(seed), endings{}, endings{}, endings{}
		m.Check = explored.add
		if r, err := m.Run(); err != nil || !r.Complete() {
			t.Fatalf("seed %d: %v, %v", seed, r, err)
		}
		nodes := []node{{boot: m.System.Boot, requests: []any{asked}}, {boot: m.System.Boot}}
		(&search{
			graph: newGraph(nodes, m.Faults), limits: Limits{StatesDefault, m.Limits.Fires}, seen: map[string]struct{}{},
			keep:  func(input) bool { return true },
			check: func(s *state, quiet bool) error { return plain.add(history[int](nodes, s.locals, quiet)) },
		}).visitAll()
		if !maps.Equal(explored, plain) {
			t.Errorf("seed %d: got %d endings, want %d", seed, len(explored), len(plain))
		}
		s := sim.Scenario[int, int]{System: m.System, Check: simulated.add, Prepare: func(w *sim.World[int, int]) { w.Ask(1, asked) }}
		s.Config = sim.Config{Nodes: 2, Faults: m.Faults, Storm: 15 * time.Millisecond}
		if err := s.Search(200); err != nil {
			t.Fatal(err)
		}
		for ending := range simulated {
			if total++; !explored[ending] {
				t.Errorf("seed %d, %+v: only the simulator finds %s", seed, m.Faults, ending)
			}
		}
	}
	if total < 40 {
		t.Errorf("got %d simulated endings, want at least 40", total)
	}
}

// Dropped messages and merged states must lose no order that the simulator finds.
func TestNoOrderOfARandomProtocolIsMissed(t *testing.T) {
	ordersIn := func(found endings) func(replica.History[int]) error {
		return func(h replica.History[int]) error {
			if h.Quiet {
				found[fmt.Sprint(h.Order.Events())] = true
			}
			return nil
		}
	}
	total := 0
	for seed := range uint64(fulltest.Count(6, 24)) {
		m, explored, simulated := randomProtocol(seed), endings{}, endings{}
		m.Check = ordersIn(explored)
		if r, err := m.Run(); err != nil || !r.Complete() {
			t.Fatalf("seed %d: %v, %v", seed, r, err)
		}
		s := sim.Scenario[int, int]{System: m.System, Check: ordersIn(simulated), Prepare: func(w *sim.World[int, int]) { w.Ask(1, asked) }}
		s.Config = sim.Config{Nodes: 2, Faults: m.Faults, Storm: 15 * time.Millisecond}
		if err := s.Search(100); err != nil {
			t.Fatal(err)
		}
		for order := range simulated {
			if total++; !explored[order] {
				t.Errorf("seed %d, %+v: only the simulator finds %s", seed, m.Faults, order)
			}
		}
	}
	if total < 12 {
		t.Errorf("got %d simulated orders, want at least 12", total)
	}
}
