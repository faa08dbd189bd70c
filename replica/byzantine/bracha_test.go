package byzantine

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/explore"
	"github.com/holdfast-io/holdfast/replica/sim"
)

var (
	_         = fulltest.Spacious()
	errDiffer = errors.New("honest nodes deliver different values")
	sides     = []string{"heads", "tails"}
	phases    = []Phase{Initial, Echo, Ready}
)

// sameValues holds if the honest nodes deliver one sequence, and in the end as much of it.
func sameValues(h replica.History[string]) error {
	for i, one := range h.Delivered {
		for j, other := range h.Delivered[:i] {
			if n := min(len(one), len(other)); !slices.Equal(one[:n], other[:n]) {
				return errDiffer
			}
			if h.Quiet && !h.Replaced[i] && !h.Replaced[j] && len(one) != len(other) {
				return fmt.Errorf("n%d delivers %v, but n%d %v", i+1, one, j+1, other)
			}
		}
	}
	return nil
}

func liar[M any](lie func(*replica.Context, *replica.Link[M])) replica.System[string, string] {
	return replica.NewSystem(func(c *replica.Context, _ func(string)) func() {
		link := replica.NewLink(c, func(replica.ID, M) {})
		return func() { lie(c, link) }
	}, func(run func(), _ string) { run() })
}

// brachaModel has liars that send both values in each phase to all. A node heeds only the first,
// so the schedules contain every lie with two values. A quick run has two only in the last phase.
func brachaModel(sender replica.ID, liars ...replica.ID) *explore.Model[string, string] {
	m := &explore.Model[string, string]{Nodes: 4, Check: sameValues}
	m.System = replica.NewSystem(func(c *replica.Context, deliver func(string)) *Bracha[string] {
		return NewBracha(c, sender, deliver)
	}, (*Bracha[string]).Send)
	for _, id := range liars {
		m.Replace(id, liar(func(_ *replica.Context, link *replica.Link[Message[string]]) {
			for _, phase := range phases {
				link.Broadcast(Message[string]{phase, "heads"})
				if phase == Ready || fulltest.Long() || fulltest.Named("Liar") {
					link.Broadcast(Message[string]{phase, "tails"})
				}
			}
		}))
		m.Ask(id, "lie")
	}
	return m
}

func exploreAll(t *testing.T, m *explore.Model[string, string]) {
	result, err := m.Run()
	if t.Log(result); err != nil || !result.Complete() || result.Quiet == 0 {
		t.Fatalf("got %v, want a complete exploration without a violation", err)
	}
}

func TestOneLiarCannotSplitItsOwnBroadcast(t *testing.T) { exploreAll(t, brachaModel(4, 4)) }

func TestOneLiarCannotChangeAnHonestBroadcast(t *testing.T) {
	m := brachaModel(1, 4)
	m.Ask(1, "heads")
	m.Check = func(h replica.History[string]) error {
		if h.Quiet && !slices.Equal(h.Delivered[0], sides[:1]) {
			return fmt.Errorf("n1 delivers %v, want heads", h.Delivered[0])
		}
		return sameValues(h)
	}
	exploreAll(t, m)
}

func TestTwoLiarsAmongFourAreCaught(t *testing.T) {
	result, err := brachaModel(4, 3, 4).Run()
	if t.Logf("%v\n%v", err, result); !errors.Is(err, errDiffer) {
		t.Fatalf("want %v", errDiffer)
	}
}

func TestAllKeepsOneSequenceOfALyingSender(t *testing.T) {
	deliveries := 0
	search := func(liars ...replica.ID) error {
		return sim.Scenario[string, string]{
			Config: sim.Config{Nodes: 4, Storm: 100 * time.Millisecond, Faults: replica.Faults{Loss: 0.2, Reordering: 0.2}},
			Check:  sameValues, Calm: time.Second / 2,
			System: replica.NewSystem(func(c *replica.Context, deliver func(string)) *All[string] {
				return NewAll(c, func(_ replica.ID, value string) { deliveries++; deliver(value) })
			}, func(*All[string], string) {}),
			Prepare: func(w *sim.World[string, string]) {
				for _, id := range liars {
					w.Replace(id, liar(func(c *replica.Context, link *replica.Link[numbered[string]]) {
						for i := range 100 {
							m := Message[string]{phases[c.Choose(3)], sides[c.Choose(3)/2]}
							link.Send(replica.ID(c.Choose(3)+1), numbered[string]{4, uint64(c.Choose(3)), m})
							link.Send(1, numbered[string]{4, uint64(10 + i), m})
						}
					}))
					w.Ask(id, "lie")
				}
			},
		}.Search(fulltest.Count(30, 300))
	}
	if err := search(4); err != nil || deliveries == 0 {
		t.Errorf("one liar: got %v and %d deliveries, want no error and some", err, deliveries)
	}
	if search(3, 4) == nil {
		t.Error("two liars do no harm, so the lies are too weak")
	}
}
